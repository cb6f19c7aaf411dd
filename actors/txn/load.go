package txn

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/topic/logscan"
	"github.com/sluicehq/sluice/persistence/record"
)

// stored is a value in the log.
type stored struct {
	value []byte
	at    record.Offset
	// These are of its key.
	aborts earlierAborts
	initAt record.Offset // of the last value that gave a producer its epoch; 0 if that is compacted away
}

// lastGapEnd is the offset below which the log may have lost records; 0: nowhere.
func lastGapEnd(log partition.Ref) record.Offset {
	gaps := log.Gaps(log.LogStart(), time.Time{})
	if len(gaps) == 0 {
		return 0
	}
	return record.Offset(gaps[len(gaps)-1].To)
}

// readLog returns the last value of each key in the log. Everything that the log
// holds when it begins is read, also what is not committed yet: it will be, or
// the leadership is lost.
func readLog(ctx context.Context, log partition.Ref) (map[string]stored, error) {
	values := map[string]stored{}
	woken := make(chan struct{}, 1)
	w := &partition.Watcher{Wake: func() { task.Notify(woken) }}
	log.Watch(w)
	defer log.Unwatch(w)
	epoch := log.LeaderEpoch()
	at, end := log.LogStart(), log.LogEnd()
	for at < end {
		if !log.Leading() || log.LeaderEpoch() != epoch {
			return nil, partition.ErrNotLeader
		}
		next, err := logscan.Step(log, at, end, func(b record.Batch) error { return take(values, b) })
		if err != nil {
			return nil, err
		}
		if next == at {
			if err := task.Wait(ctx, woken); err != nil {
				return nil, err
			}
		}
		at = next
	}
	return values, nil
}

// take adds the records of b to values.
func take(values map[string]stored, b record.Batch) error {
	return logscan.Records(b, func(at record.Offset, r *record.Iterator) {
		if r.Value() == nil {
			delete(values, string(r.Key()))
		} else {
			s := values[string(r.Key())]
			s.value, s.at = append([]byte(nil), r.Value()...), at
			s.aborts.note(s.value)
			if len(s.value) > stateAt && State(s.value[stateAt]) == Empty {
				s.initAt = at
			}
			values[string(r.Key())] = s
		}
	})
}
