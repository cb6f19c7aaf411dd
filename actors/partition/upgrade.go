package partition

import (
	"cmp"

	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// This file has what earlier releases left out of a partition's log, or beside it.

// presumeCleaned stands in for a missing cleanedKey. If the log was compacted, an earlier release did
// that, and may have removed any delete.
func (c *core) presumeCleaned() error {
	if c.log.Rewritten() == 0 {
		return nil
	}
	last, ok, err := c.log.Before(c.log.Rewritten())
	if ok {
		c.cleaned = c.nextCleaned(last.Index)
	}
	return err
}

// seed makes a new log continue a tier that an earlier release has restored. Every bootstrap voter does
// the same, as if all had installed one snapshot; a replica that comes later gets it from the leader.
func (p *part) seed(log *persistence.Log) error {
	h := p.Restored
	if h.Term == 0 || p.Unclean || log.LastEntry().Index > 0 {
		return nil
	}
	if _, unclean, err := log.Get(persistence.UncleanKey(log)); unclean || err != nil {
		return err
	}
	k := kept{generations: map[byte]uint32{}, chunks: map[byte]uint16{}}
	w := k.writes(log, persistence.KeySnapshot, partitionlog.New().Append(tierstate.HeadPrefix(&h)))[0]
	w.Appends = []persistence.Append{{Log: log, Index: 1, Term: uint64(h.Term), Base: h.End, Anew: true}}
	w.Trims, w.Each, w.Strict = []persistence.Trim{{Log: log, To: h.End}}, true, true
	return p.Store.Do(w)
}

// indexedMeter is for a log without a stored meter. If it has a time index, an earlier release has
// written it, and that gives an estimate. Otherwise nothing is counted yet.
func indexedMeter(log journal) (peakMeter, error) {
	if _, found, _ := log.Get(log.StateKey(persistence.KeyTimes)); !found {
		return peakMeter{}, nil
	}
	index, err := loadStopped(log, persistence.KeyTimes, partitionlog.DecodeIndex, partitionlog.NewIndex)
	if err != nil {
		return peakMeter{}, err
	}
	index.LoadGaps(log, nil, index.Next())
	most := cmp.Or(index.MostWithin(lineage.PeakWindow), int64(index.Next()))
	return peakMeter{Current: int64(lineage.PeakOf(most)), Next: index.Next()}, nil
}
