package txn

import (
	"context"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/logscan"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// readLog returns the last value of each key in the log. Everything that the log
// holds when it begins is read, also what is not committed yet: it will be, or
// the leadership is lost.
func readLog(ctx context.Context, log partition.Ref) (map[string][]byte, error) {
	values := map[string][]byte{}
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
func take(values map[string][]byte, b record.Batch) error {
	return logscan.Records(b, func(_ record.Offset, r *record.Iterator) {
		if r.Value() == nil {
			delete(values, string(r.Key()))
		} else {
			values[string(r.Key())] = append([]byte(nil), r.Value()...)
		}
	})
}
