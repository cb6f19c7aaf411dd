package broker

import "github.com/sluicehq/sluice/actors/partition"

// RepairLog has damage in the store's log called name repaired, if that is a partition's.
//
// Deprecated: a partition learns of damage from its log, whoever has read it.
func (b *Broker) RepairLog(name string, err error) {
	b.replicas(func(r partition.Ref) {
		if partition.LogName(r.TopicID(), r.ID().Index) == name {
			r.ReportDamage(err)
		}
	})
}
