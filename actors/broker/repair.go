package broker

import (
	"slices"

	"github.com/sluicehq/sluice/actors/partition"
)

// RepairLog treats err, which is damage in the store's log called name, as if a read of
// that partition had met it: the replica is discarded and copied again from the leader.
// Nobody is waiting for the data, so it does nothing while another replica is out of
// sync: this one may hold the only other copy of everything else. Call it again later.
func (b *Broker) RepairLog(name string, err error) {
	b.replicas(func(r partition.Ref) {
		if partition.LogName(r.TopicID(), r.ID().Index) == name && b.othersInSync(r) {
			r.ReportDamage(err)
		}
	})
}

// othersInSync reports whether r has a leader, and every other voter has what is committed.
func (b *Broker) othersInSync(r partition.Ref) bool {
	_, _, inSync, ok := b.Leadership(r.ID())
	voters, _ := r.Members()
	return ok && !slices.ContainsFunc(voters, func(v uint64) bool {
		return int32(v) != b.Node() && !slices.Contains(inSync, int32(v))
	})
}
