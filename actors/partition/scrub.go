package partition

// ReportDamage is told of damage in the partition's log that no read has met. It is logged,
// and a replica that has peers is discarded and copied again from the leader.
func (r Ref) ReportDamage(err error) { r.report(err) }
