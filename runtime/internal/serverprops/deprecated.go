package serverprops

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/runtime/internal/discovery"
)

// ClaimZooKeeper registers a standalone broker in the ZooKeeper that its variables name, until
// release is called. It fails if there are other brokers. r may be nil.
//
// Deprecated: daemon.Start registers the node, and forms a cluster with the others.
func (r *Report) ClaimZooKeeper(ctx context.Context, id int32, warn func(format string, args ...any)) (release func(), err error) {
	if r == nil || r.ZooKeeper == "" {
		return func() {}, nil
	}
	self := r.Discovery.Broker
	self.ID, self.OpensPort = id, false
	registration, err := discovery.Register(ctx, r.ZooKeeper, self, warn)
	if err != nil {
		return nil, r.Locate(err, zooKeeperKey)
	}
	if _, found := registration.Cluster(); found {
		registration.Close()
		return nil, r.Locate(errors.New("another broker uses this ZooKeeper; "+discovery.SetVoters), zooKeeperKey)
	}
	return registration.Close, nil
}
