package partition

import (
	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
)

// oversizedEntry is above any entry that a cluster node writes, and below a frame between nodes.
const oversizedEntry = replicatedMax + 512<<10

// logOversized logs, once, a batch that the node took while it ran standalone, and that the
// transport drops. Raft sends so large an entry in a message of its own.
func (a *Actor) logOversized(list []*raftpb.Message) {
	for _, m := range list {
		entries := m.GetEntries()
		if len(entries) != 1 || replica.DataBytes(entries) <= oversizedEntry || entries[0].GetIndex() == a.oversizedIndex {
			continue
		}
		a.oversizedIndex = entries[0].GetIndex()
		a.Log.Error("a batch is too large to replicate; remove it with sluice topic trim, or run sluice cluster move --cancel",
			"partition", a.ID.String(), "follower", m.GetTo(), "bytes", replica.DataBytes(entries), "limit", replicatedMax)
	}
}
