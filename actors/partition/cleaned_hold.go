package partition

// Expired deletes are kept for followers that are catching up. Safety does not depend on that,
// see cleaned, but a copy that takes longer than the time between compactions would never end.

// stallLags is for how many times replica.lag.time.max.ms a follower without progress keeps deletes.
const stallLags = 10

// progress is how far a follower has been since some time.
type progress struct {
	term, match uint64
	since       int64 // ms since the epoch
}

// cleanableTo returns the index up to which compaction may remove deletes now.
func (c *core) cleanableTo() uint64 {
	if c.lead == 0 || c.applied <= c.cleaned.index { // it may lead next, or is being filled
		return 0
	}
	if !c.leads {
		return c.applied
	}
	to := min(c.applied, c.slowestFollower())
	if to < c.cleaned.index { // any removal would restart its copy
		return 0
	}
	return to
}

// slowestFollower returns the lowest match index of the members that are neither down nor stalled.
func (c *core) slowestFollower() uint64 {
	stallMillis := stallLags * int64(c.config.Load().Timing.lagTicks()) * tickLength.Milliseconds()
	status, before := c.member.Status(), c.progress
	slowest := status.Last
	c.progress = map[uint64]progress{}
	for _, peer := range status.Progress {
		if peer.Silent || peer.Match >= status.Last {
			continue
		}
		p := before[peer.ID]
		if p.term != c.term || p.match != peer.Match {
			p = progress{c.term, peer.Match, c.now}
		}
		c.progress[peer.ID] = p
		if c.now-p.since < stallMillis {
			slowest = min(slowest, peer.Match)
		}
	}
	return slowest
}
