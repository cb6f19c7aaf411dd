package node

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
)

// peersWait is how long a node listens for peers that it can do without.
const peersWait = 3 * time.Second

// startGate holds back a node on an empty or copied directory while a node that it has not reached
// may have newer state. With others like it, it could otherwise elect a leader beside that one.
// Once they are connected, that node tells them what they have lost.
type startGate struct {
	// bootstrap is zero unless the directory is empty.
	bootstrap bootstrapGate
	// voters are those that the directory knows, if it is a copy.
	voters []int32
	// restored: the copy is from a backup, so that only all voters together elect a leader.
	restored bool
	// alone: it is a copy of a node that has never had a peer, and expects none.
	alone bool
}

// peerView is what a starting node knows of the others.
type peerView struct {
	waited    time.Duration
	connected []int32 // with this node
	routed    int     // how many of them answer at an address of --routes
	inCluster bool    // one of them is in a cluster
	started   bool    // one of them has passed its own gate
}

func (v peerView) missing(nodes []int32) []int32 {
	return slices.DeleteFunc(slices.Sorted(slices.Values(nodes)), func(node int32) bool { return slices.Contains(v.connected, node) })
}

// step reports whether the node waits, and why unless that ends within peersWait.
func (g startGate) step(v peerView) (waits bool, why string) {
	if waits, why := g.bootstrap.step(v); waits {
		return true, why
	}
	unchecked := len(v.missing(g.voters)) > 0 && !v.started
	if unchecked && g.restored {
		return true, fmt.Sprintf("this data directory was restored; waiting for the nodes %v, which may have newer state. Start or restore them. "+
			"If they are permanently lost, stop this node and see sluice cluster recover", v.missing(g.voters))
	}
	return v.waited < peersWait && (unchecked || g.alone), ""
}

func (m *membership) startGate() startGate {
	c := m.env.Config
	g := startGate{voters: broker.VotersOfCopy(m.env.store, c.BrokerID())}
	restored, _ := m.env.store.Restored() // the broker reports the error
	g.restored = restored.Adopting
	if len(m.env.store.RaftLogs()) == 0 {
		g.bootstrap = newBootstrapGate(c.Cluster)
	}
	if len(g.voters) == 1 && (c.Cluster.Expect == 1 || m.rehearsal) {
		image, _, err := broker.StoredMetadata(m.env.store)
		g.alone = err == nil && len(image.Brokers) == 1
	}
	return g
}

func (m *membership) peerView(since time.Time) peerView {
	v := peerView{waited: time.Since(since), connected: []int32{m.env.Config.BrokerID()}, started: m.meeting.exchange.PeerStarted()}
	for _, p := range m.meeting.transport.Peers() {
		if p.Up {
			v.connected = append(v.connected, p.Node)
		}
	}
	routed := m.meeting.transport.Routed()
	v.routed = len(routed) - len(v.missing(routed))
	v.inCluster = len(m.meeting.transport.InCluster()) > 0
	return v
}

// awaitPeers returns when the startGate lets the broker start.
func (m *membership) awaitPeers(ctx context.Context) error {
	gate, since := m.startGate(), time.Now()
	defer m.gated.Store(nil)
	logged := ""
	waiting, done := while(ctx, m.env.Log, func() bool {
		v := m.peerView(since)
		m.gatedFor.Store(int64(v.waited))
		waits, why := gate.step(v)
		if why == "" {
			m.gated.Store(nil)
			return waits
		}
		m.gated.Store(&why)
		if v.waited >= peersWait && why != logged {
			logged = why
			m.env.Log.Warn("waiting for other nodes", "why", why)
		}
		return waits
	})
	defer done()
	<-waiting.Done()
	if ctx.Err() == nil && gate.alone && !m.peerView(since).inCluster {
		return broker.Vouch(m.env.store, false)
	}
	return ctx.Err()
}
