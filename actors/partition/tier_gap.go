package partition

import (
	"github.com/sluicehq/sluice/persistence/record"
)

// An unclean election ends the log with an offset gap, and the tier may have records inside that.
// Consumers that crossed the gap would skip them, and a record after it would keep them out of the
// log. So the partition serves nobody until its leader has asked the store, and committed a Head.

// electionTerm returns the term of the unclean election that has appended b, or 0. The gaps of
// failovers and of restores from the tier have no leader epoch.
func electionTerm(b record.Batch) uint32 {
	if !b.Blank() {
		return 0
	}
	return uint32(max(b.LeaderEpoch()+1, 0))
}

// loadGapTerm sets gapTerm when the replica is opened.
func (c *core) loadGapTerm() error {
	if !c.config.Load().Tiering.Enabled {
		return nil
	}
	last, found, err := c.log.Before(c.view.hw)
	if !found || last.Bytes > record.HeaderSize {
		return err
	}
	batch, err := c.log.Read(last, nil)
	if err == nil {
		c.gapTerm = electionTerm(batch)
	}
	return err
}

// publishWithHolds publishes the view. Readers see a hold before its gap, and the start of a log
// that continues from the tier before the hold's end.
func (c *core) publishWithHolds() {
	startsOver := c.startsOver() || c.headMayBeStale()
	unchecked := c.gapTerm > 0 && c.gapTerm > c.tierHead().Term
	if startsOver {
		c.startedOver.Store(true)
	}
	if unchecked {
		c.gapUnchecked.Store(true)
	}
	c.publish(c.view)
	if c.startedOver.Load() || c.gapUnchecked.Load() {
		c.startedOver.Store(startsOver)
		c.gapUnchecked.Store(unchecked)
	}
}

// awaitsGapCheck is false in a fenced cluster, whose restore compares the logs and rewinds the groups.
func (s *shared) awaitsGapCheck() bool {
	return s.gapUnchecked.Load() && s.tier != nil && !s.tier.Settings().Paused
}
