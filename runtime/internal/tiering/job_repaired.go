package tiering

import (
	"cmp"
	"slices"

	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/internal/tiered"
)

// recoverHead replaces a Head that a repair may have left outdated by the store's. The tier then
// serves all that it has, and the log keeps its later records.
func (j *job) recoverHead(leader tiered.Leader, found tiered.Recoverable) error {
	if term := max(found.Term, leader.Head.Term) + 1; leader.Term < term {
		return j.log.RaiseTerm(j.ctx, term)
	}
	hasLast, err := j.log.Has(found.Last)
	if err != nil {
		return err
	}
	j.needSweep(&j.schedule.tier)
	if !continuesHead(leader, found, hasLast) { // the next upload or sweep reports any conflict
		head := leader.Head
		head.Lineage = cmp.Or(head.Lineage, tiered.Recoverable{}.Head().Lineage)
		_, err := j.log.Commit(j.ctx, leader.Term, head)
		return err
	}
	head := found.Head()
	head.Term, head.Start = leader.Term, max(head.Start, leader.Head.Start)
	if err := j.log.Resume(j.ctx, head); err != nil {
		return err
	}
	j.u.Log.Info("the repaired partition has found its records in the tier", "partition", j.ref.ID(), "first", head.Start, "last", found.End-1)
	return nil
}

// continuesHead reports that found is an intact tier of the leader's log, and no older than its Head.
func continuesHead(leader tiered.Leader, found tiered.Recoverable, hasLast bool) bool {
	head := leader.Head
	if !found.Found() || found.Problem != "" || head.Lineage != 0 && head.Lineage != found.Head().Lineage {
		return false
	}
	droppedLast := slices.ContainsFunc(leader.Dropped, func(r repaired.Range) bool { return r.First < found.Last.End && found.Last.End <= r.End })
	return (hasLast || droppedLast) && found.Next >= max(leader.LocalStart, head.Start, head.End)
}
