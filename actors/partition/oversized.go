package partition

import (
	"errors"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
)

// oversizedEntry is above any entry that a cluster node writes, and below a frame between nodes.
const oversizedEntry = replicatedMax + 512<<10

var errOversized = errors.New("a batch is too large to replicate; remove it with sluice topic trim, or run sluice cluster move --cancel")

// noteOversized reports, once, a batch that the node took while it ran standalone, and that the
// transport drops. Raft sends so large an entry in a message of its own.
func (a *Actor) noteOversized(list []*raftpb.Message) {
	for _, m := range list {
		entries := m.GetEntries()
		if len(entries) != 1 || replica.DataBytes(entries) <= oversizedEntry || entries[0].GetIndex() <= a.oversizedIndex {
			continue
		}
		a.oversizedIndex = entries[0].GetIndex()
		a.health.Load().replication.Blocked(errOversized)
		a.Log.Error(errOversized.Error(),
			"partition", a.ID.String(), "follower", m.GetTo(), "bytes", replica.DataBytes(entries), "limit", replicatedMax)
	}
}

// clearOversized ends the report when no follower waits for the batch any more.
func (a *Actor) clearOversized() {
	waits := func(p replica.Progress) bool { return p.Match < a.oversizedIndex }
	if a.oversizedIndex != 0 && !slices.ContainsFunc(a.core.member.Status().Progress, waits) {
		a.oversizedIndex = 0
		a.health.Load().replication.Done()
	}
}
