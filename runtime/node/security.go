package node

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/acl"
	"github.com/sluicehq/sluice/runtime/internal/audit"
	"github.com/sluicehq/sluice/runtime/internal/certs"
	"github.com/sluicehq/sluice/runtime/internal/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/sasl"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// nodeSecurity is who may connect to the node, what they may do, and the record of it.
type nodeSecurity struct {
	*base
	certs      *certs.Watcher
	sasl       sasl.Node
	authorizer *acl.Authorizer // nil without authorizer.class.name
	access     *httpauth.Guard
	audit      *audit.Log // may be nil
}

func newSecurity(b *base, acls acl.Config, cluster *membership) *nodeSecurity {
	sec := &nodeSecurity{base: b, certs: certs.NewWatcher(b.opt.Log), sasl: newSASL(cluster.currentMetadata, b.opt.Log)}
	if acls.Enabled {
		sec.authorizer = acl.New(acls, cluster.metadata)
	}
	return sec
}

// Authorizer returns what checks requests against the ACLs; nil if nothing does.
func (sec *nodeSecurity) Authorizer() *acl.Authorizer { return sec.authorizer }

// Certificates returns what reloads the node's certificates when their files change.
func (sec *nodeSecurity) Certificates() *certs.Watcher { return sec.certs }

// listenerTLS loads the certificates of l, and has them watched.
func (sec *nodeSecurity) listenerTLS(l config.Listener) (*kafka.TLS, error) {
	server, err := certs.NewServer(listenerProps(sec.opt.Config.Kafka, l), l.Protocol)
	if err != nil {
		return nil, err
	}
	name := security.ListenerName(l.Name)
	sec.certs.Add(name, server)
	return &kafka.TLS{Certs: server, Listener: name}, nil
}

func (sec *nodeSecurity) tlsStatus() (all []admin.TLSStatus) {
	for _, endpoint := range sec.certs.Status() {
		status := admin.TLSStatus{Listener: endpoint.Name, Failures: map[string]int64{}}
		for reason, count := range endpoint.Failures {
			status.Failures[string(reason)] = count
		}
		for _, s := range endpoint.Stores {
			store := admin.TLSStore{Kind: s.Kind, Expires: s.Expires}
			if s.ReloadErr != nil {
				store.ReloadError = s.ReloadErr.Error()
			}
			status.Stores = append(status.Stores, store)
		}
		all = append(all, status)
	}
	return all
}
