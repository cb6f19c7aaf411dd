package partition

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence/record"
)

// A batch above replicatedMax comes from a standalone node, a link or an import. It is replicated
// in fragments, which earlier releases do not take.

// oversizedEntry is above any entry that an earlier release writes in a cluster, and below a frame between nodes.
const oversizedEntry = replicatedMax + 512<<10

var errOversized = errors.New("a batch is too large for the release of its node; upgrade that node, or run sluice cluster move --cancel")

// noteOversized reports, once, a batch that a follower cannot get. Raft sends so large an entry in
// a message of its own.
func (a *Actor) noteOversized(list []*raftpb.Message) {
	for _, m := range list {
		entries := m.GetEntries()
		if len(entries) != 1 || replica.DataBytes(entries) <= oversizedEntry || entries[0].GetIndex() <= a.oversizedIndex || a.Exchange.TakesLarge(m.GetTo()) {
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

// checkReplicable refuses a batch that one of the other replicas could not get.
func (p *part) checkReplicable(b record.Batch) error {
	if len(b) <= replicatedMax || p.Exchange == nil {
		return nil
	}
	log := p.log.Load()
	if log == nil {
		return ErrNotLeader
	}
	others, err := p.peers.Others(log)
	if err != nil {
		return err
	}
	for _, id := range others {
		if !p.Exchange.TakesLarge(id) {
			return fmt.Errorf("the batch at offset %d has %d bytes, and node %d is not known to take more than %d: start or upgrade it",
				b.BaseOffset(), len(b), brokerid.Of(id), replicatedMax)
		}
	}
	return nil
}
