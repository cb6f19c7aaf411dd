package guard

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
)

// mountKey holds the disks.mount at which the node last knew that its cluster was no clone.
var mountKey = persistence.NodeKey("tier-mount")

// disks finds out whether the node's cluster may be a clone. It is none if the data directory of any
// node is still where the owner had it. Admit sets startedIn and startedAt before the first look,
// and ownedIn belongs to the guard's lock.
type disks struct {
	*Env
	genuine atomic.Bool // see Guard.Genuine
	copied  bool        // see broker.IsCopy

	// startedIn is the generation in which the node has started, and ownedIn the last in which it could write.
	startedIn, ownedIn string
	startedAt          time.Time
}

func newDisks(e *Env) *disks {
	d := &disks{Env: e, copied: broker.IsCopy(e.Disk)}
	was, _, _ := e.Disk.Get(mountKey) // an error only costs a watch
	d.genuine.Store(!d.copied && e.Mount != "" && string(was) == d.mount())
	return d
}

// mount includes the store: a clone may have been tried with a copy of that.
func (d *disks) mount() string { return d.Mount + " " + d.Cluster.StoreID }

func (d *disks) setGenuine() {
	if d.genuine.Swap(true) {
		return
	}
	if err := d.Disk.Do(&persistence.Write{Sets: []persistence.KV{{Key: mountKey, Value: []byte(d.mount())}}}); err != nil {
		d.Log.Warn("cannot record where the data directory is mounted; the next start may take longer", "err", err)
	}
}

// kind is ownership.Self.Disks. An operator who begins a generation has accepted a copy as it is.
func (d *disks) kind(v *metadata.View) ownership.Disks {
	switch generation := v.Lineage.Current().ID; {
	case generation == d.ownedIn:
		return ownership.Running
	case d.genuine.Load():
		return ownership.Restarted
	case generation == d.startedIn && v.Branched():
		return ownership.Restored
	case generation == d.startedIn && d.copied:
		return ownership.Copied
	}
	return ownership.Remounted
}

// mayDecide asks the other nodes, and reports whether this one may act on kind. Only the controller
// can tell that heartbeats are another cluster's, since it would write its own.
func (d *disks) mayDecide(ctx context.Context) bool {
	if d.genuine.Load() {
		return true
	}
	others := slices.DeleteFunc(d.Peers.Network.Members(), func(m peerhttp.Member) bool { return m.Self || !m.Up })
	allAnswer := true
	for _, reply := range peerhttp.AskEach[peer.Report](ctx, d.Peers.Network, others, peer.ReportTimeout, peer.Request{Disks: true}.Encode()) {
		if reply.Err == nil && !reply.Value.MayBeClone {
			d.setGenuine()
			return true
		}
		allAnswer = allAnswer && reply.Err == nil
	}
	return d.Cluster.IsController() && (allAnswer || time.Since(d.startedAt) > peer.LeadersWait) && d.Cluster.HasQuorum(ctx)
}
