package recovery

import (
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/durability"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

// Under an interval policy the operating system holds what was acknowledged until
// it is synced. That outlives the process, not the machine: after the machine
// has stopped, a store that was not closed goes on and says what it may have
// lost.

// GapAfterLoss is more than any log takes while the durability checkpoint is being written.
const GapAfterLoss = 1 << 24

// IntervalLoss says what l may have lost behind end.
func IntervalLoss(l *index.Log, end record.Offset, w durability.Checkpoint) health.Doubt {
	d := health.Doubt{Log: l.Name, First: end, Next: max(end, w.EndOf(l.GID))}
	if d.First < d.Next {
		d.What = fmt.Sprintf("acknowledged under flush policy %s but not fsynced when the machine stopped; records of the next 100 ms may be lost too", l.Policy())
	} else {
		d.What = fmt.Sprintf("intact up to offset %d; records of the next 100 ms may have been acknowledged under flush policy %s but not fsynced when the machine stopped", end, l.Policy())
	}
	return d
}

// SkipPossiblyLost lets interval logs go on behind every offset that may have been
// acknowledged before the machine stopped: a cursor, a sequence or a sink may
// know offsets that the log has lost, and would take new records for old.
// It returns the ranges that may be lost. Replay must have run.
func SkipPossiblyLost(logs []*index.Log, w durability.Checkpoint) (losses []health.Doubt, err error) {
	var handled []*index.Log
	for _, l := range logs {
		if lost, err := lostUnsynced(l, w); err != nil {
			return nil, err
		} else if !lost {
			continue
		}
		if l.Placement != nil {
			handled = append(handled, l)
		}
		d := IntervalLoss(l, l.Next(), w)
		several, err := l.Several()
		if err != nil {
			return nil, err
		}
		if several {
			l.Dir.Log.Warn("the machine stopped before an interval fsync: this replica may lack acknowledged records and will catch up from its leader", "log", d.Log, "first", int64(d.First), "what", d.What)
			if err := l.Queue.Apply(writes.Set(keys.Unclean(l.GID), []byte(d.What))); err != nil {
				return nil, err
			}
			continue
		}
		if l.IsRaft() && l.LastEntry().Index == 0 && !w.Knows(l.GID) {
			continue // a group that has not begun
		}
		losses = append(losses, d)
		to := BehindAll(l, w)
		l.Dir.Log.Warn("the machine stopped before an interval fsync: acknowledged records may be lost",
			"log", d.Log, "first", int64(d.First), "next", int64(d.Next), "what", d.What, "resumes_at", int64(to))
		if err := Skip(l, d.First, to, d.What); err != nil {
			return nil, err
		}
	}
	return losses, forgetUnsynced(handled)
}

// BehindAll is an offset that was never handed out.
func BehindAll(l *index.Log, w durability.Checkpoint) record.Offset {
	return max(l.Next(), record.Offset(w.High)) + GapAfterLoss
}

// Skip gives the offsets [from, to) up for good, and notes why.
func Skip(l *index.Log, from, to record.Offset, why string) error {
	err := l.Queue.Apply(writes.Changes{Sets: []layout.KV{layout.EncodeOffsetGap(l.GID, layout.Span{First: from, Next: to}, why)}})
	if err == nil {
		l.SetEnd(max(to, l.Next()))
	}
	return err
}
