package kafka

// Edge hosts of earlier releases had no shift (see kafkaHere.shift). Their sinks keep their producer ids,
// and begin to shift at a position that no partition has seen.

// shiftedRoute ends the stored Route of an edge host. A release that knew no shift took a new producer id
// on seeing it. With the same one it would have looked for events in the wrong partitions, and skipped some.
const shiftedRoute = " shifted"

// continuesRoute reports whether a sink with the stored route was may keep its producer id.
func continuesRoute(was, now string) bool { return was == now || was+shiftedRoute == now }

// upgrade drops the shifts that are not of this producer id: an earlier release may have used it, and ignored them.
func (p *plan) upgrade(producerID int64) {
	if p.ShiftedBy == producerID {
		return
	}
	for i := range p.Runs {
		p.Runs[i].Shift = 0
	}
}

// firstShifted is the position, at least from, at which the shift of a topic may begin. A node may still
// hold an unshifted batch of the earlier release.
func (k *kafkaHere) firstShifted(topic string, from int64) int64 {
	return max(from, k.guard.reachAtStart(k, topic))
}
