package node

import (
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/certs"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/kafka"
)

// Certificates returns what reloads the node's certificates when their files change.
func (n *Node) Certificates() *certs.Watcher { return n.certs }

// listenerTLS loads the certificates of l, and has them watched.
func (n *Node) listenerTLS(l config.Listener) (*kafka.TLS, error) {
	server, err := certs.NewServer(listenerProps(n.opt.Config.Kafka, l), l.Protocol)
	if err != nil {
		return nil, err
	}
	name := security.ListenerName(l.Name)
	n.certs.Add(name, server)
	return &kafka.TLS{Certs: server, Listener: name}, nil
}

func (n *Node) tlsStatus() (all []admin.TLSStatus) {
	for _, endpoint := range n.certs.Status() {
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
