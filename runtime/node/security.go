package node

import (
	"log/slog"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// nodeSecurity is who may connect to the node, what they may do, and the record of it.
// It needs no lock, since no field changes after Open. Users and ACLs are read from the metadata.
type nodeSecurity struct {
	config     config.Node
	log        *slog.Logger
	Certs      *certs.Watcher
	sasl       sasl.Node
	Authorizer *acl.Authorizer // nil without authorizer.class.name
	Access     *httpauth.Guard
	audit      *audit.Log               // may be nil
	metadata   func() *controller.Image // returns nil while the node has no broker
}

func newSecurity(c config.Node, log *slog.Logger, acls acl.Config, cluster *membership) *nodeSecurity {
	sec := &nodeSecurity{config: c, log: log, Certs: certs.NewWatcher(log), sasl: newSASL(cluster.currentMetadata, log), metadata: cluster.metadata}
	if acls.Enabled {
		sec.Authorizer = acl.New(acls, cluster.metadata)
	}
	return sec
}

func (sec *nodeSecurity) storesUsers() bool {
	image := sec.metadata()
	return image != nil && image.Users().Any()
}

// listenerTLS loads the certificates of l, and has them watched.
func (sec *nodeSecurity) listenerTLS(l config.Listener) (*kafka.TLS, error) {
	return sec.serverTLS(listenerProps(sec.config.Kafka, l), l.Protocol)
}

func (sec *nodeSecurity) serverTLS(p security.Props, protocol security.Protocol) (*kafka.TLS, error) {
	server, err := certs.NewServer(p, protocol)
	if err != nil {
		return nil, err
	}
	sec.Certs.Add(p.Listener, server)
	return &kafka.TLS{Certs: server, Listener: p.Listener}, nil
}

func (sec *nodeSecurity) tlsStatus() (all []nodestats.TLSStatus) {
	for _, endpoint := range sec.Certs.Status() {
		status := nodestats.TLSStatus{Listener: endpoint.Name, Failures: map[string]int64{}}
		for reason, count := range endpoint.Failures {
			status.Failures[string(reason)] = count
		}
		for _, s := range endpoint.Stores {
			store := nodestats.TLSStore{Kind: s.Kind, Expires: s.Expires}
			if s.ReloadErr != nil {
				store.ReloadError = s.ReloadErr.Error()
			}
			status.Stores = append(status.Stores, store)
		}
		all = append(all, status)
	}
	return all
}
