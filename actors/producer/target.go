package producer

import (
	"context"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
)

// Target is a partition that is written to by who does not care which node
// leads it. Targets of the same partition are equal as long as its leadership
// is the same.
type Target interface {
	// Append hands a batch over as partition.Ref does. Of one that failed it may
	// be unknown whether it will be committed: Fed finds out.
	Append(partition.Append)
	// Fed is the position of the last record that a feeder has in the partition,
	// -1 for none. What it has handed over before, and what is not there when Fed
	// answers, never will be.
	Fed(ctx context.Context, feeder int64) (position int64, err error)
	// Config is what the partition goes by.
	Config() partition.Config
}

// Local is a partition of this node as a Target, under the leadership of now.
func Local(ref partition.Ref) Target { return local{ref, ref.LeaderEpoch()} }

type local struct {
	ref   partition.Ref
	epoch int32
}

func (l local) Append(a partition.Append) {
	a.LeaderEpoch = l.epoch
	l.ref.Append(a)
}

func (l local) Config() partition.Config { return l.ref.Config() }

// Fed waits until nothing of the feeder is on its way.
func (l local) Fed(ctx context.Context, feeder int64) (int64, error) {
	last, whole, err := l.fed(feeder)
	if err != nil || whole {
		return last, err
	}
	moved := make(chan struct{}, 1)
	w := &partition.Watcher{Wake: func() { task.Notify(moved) }}
	l.ref.Watch(w)
	defer l.ref.Unwatch(w)
	for {
		if last, whole, err = l.fed(feeder); err != nil || whole {
			return last, err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return -1, ctx.Err()
		}
	}
}

func (l local) fed(feeder int64) (int64, bool, error) {
	if err := l.ref.CheckEpoch(l.epoch); err != nil {
		return -1, false, err
	}
	return l.ref.Fed(feeder)
}
