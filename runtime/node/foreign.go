package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/task"
)

// foreignAfter is how long a starting node hears only another cluster before it gives up.
const foreignAfter = 3 * time.Second

// foreignCluster returns an error if at least least nodes of one other cluster have been
// heard for foreignAfter, and no node of this one is there. The transport exchanges nothing
// with them, so no harm is done meanwhile.
func (m *membership) foreignCluster(least int) error {
	t := m.meeting.transport
	if m.hasPeer() {
		return nil
	}
	names, largest := map[string][]string{}, ""
	for _, f := range t.Foreign() {
		if time.Since(f.Since) < foreignAfter {
			continue
		}
		if names[f.Cluster] = append(names[f.Cluster], f.Name); len(names[f.Cluster]) > len(names[largest]) {
			largest = f.Cluster
		}
	}
	if len(names[largest]) < least {
		return nil
	}
	return &wrongDirectory{m.env.Config.Dir, fmt.Sprintf("belongs to another cluster than %q (cluster %q): point --data at this node's directory "+
		"of that cluster or at an empty one, or correct --routes or --nats-url. If that cluster was created by mistake, keep this directory and stop those nodes",
		strings.Join(names[largest], ", "), largest)}
}

// foreignPeers describes each node of another cluster that is heard. Neither side can tell which is the mistake.
func (m *membership) foreignPeers() (problems []string) {
	for _, f := range m.meeting.transport.Foreign() {
		problems = append(problems, fmt.Sprintf("peer %q belongs to another cluster (id %q), so clients may write to either. "+
			"If one was created by mistake, save its records, then start its nodes on empty data directories while the other runs. "+
			"If both are wanted, correct --routes or --nats-url", f.Name, f.Cluster))
	}
	return problems
}

// startInOwnCluster is startBroker, which it ends when the routes lead to two or more
// nodes of another cluster: a single one may be the mistake itself. An external NATS
// server can carry several clusters, so there the node only reports them.
func (m *membership) startInOwnCluster(ctx context.Context, startBroker func(context.Context) error) error {
	if m.meeting == nil {
		return startBroker(ctx)
	}
	start := func(ctx context.Context) error {
		if err := m.awaitPeers(ctx); err != nil {
			return err
		}
		return startBroker(ctx)
	}
	if m.env.Config.Cluster.URL != "" {
		if m.awaitNATS(ctx); ctx.Err() != nil {
			return ctx.Err()
		}
		return start(ctx)
	}
	defer task.Background(ctx, m.checkRoutes)()
	ctx, cancel := while(ctx, m.env.Log, func() bool { return m.foreignCluster(2) == nil })
	defer cancel()
	err := start(ctx)
	if foreign := m.foreignCluster(1); err != nil && foreign != nil {
		return foreign
	}
	return err
}

// awaitNATS holds a node that is in no cluster yet until the external server answers or
// ctx ends. A sole bootstrap voter that lost its directory would otherwise find nobody, and
// create a second cluster.
func (m *membership) awaitNATS(ctx context.Context) {
	if id, err := broker.ClusterOf(m.env.store); id != "" || err != nil {
		return
	}
	away, cancel := while(ctx, m.env.Log, func() bool { return m.meeting.transport.Unreachable() != nil })
	defer cancel()
	<-away.Done()
}
