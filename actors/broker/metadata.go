package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// metadataLog is the controller's view of the partition that holds the metadata.
type metadataLog struct {
	ref  partition.Ref
	node int32
	gate *gate
}

func (l metadataLog) Append(epoch int32, batch []byte, done func(base record.Offset, err error)) {
	l.ref.Append(partition.Append{
		Batch: batch, Origin: partition.Coordinator, LeaderEpoch: epoch, MarkerCoordinatorEpoch: -1,
		Done: func(a partition.Appended) { done(a.Base, metadataError(a.Err)) },
	})
}

// metadataError says what an error means for who decides on the metadata.
func metadataError(err error) error {
	for _, late := range []error{partition.ErrNotLeader, partition.ErrFencedLeaderEpoch, partition.ErrUnknownLeaderEpoch} {
		if errors.Is(err, late) {
			return fmt.Errorf("%w: %w", controller.ErrNotController, err)
		}
	}
	if errors.Is(err, partition.ErrInterrupted) {
		return fmt.Errorf("%w: %w", controller.ErrOutcomeUnknown, err)
	}
	return err
}

// Leader is this node only when it also knows all that is committed.
func (l metadataLog) Leader() (node, epoch int32) {
	if l.ref.Leading() {
		return l.node, l.ref.LeaderEpoch()
	}
	leader, epoch := l.ref.Leader()
	if int32(leader) == l.node {
		return 0, epoch
	}
	return int32(leader), epoch
}

func (l metadataLog) Confirm(done func(error)) {
	l.ref.Confirm(func(_ record.Offset, err error) { done(err) })
}

func (l metadataLog) Watch(wake func()) (stop func()) {
	w := &partition.Watcher{Wake: wake}
	l.ref.Watch(w)
	return func() { l.ref.Unwatch(w) }
}

func (l metadataLog) Members() (voters, learners []int32) {
	v, f := l.ref.Members()
	return numbers[int32](v), numbers[int32](f)
}

func (l metadataLog) SetMembers(voters, learners []int32, done func(error)) {
	l.ref.TargetMembers(numbers[uint64](voters), numbers[uint64](learners), done)
}

// numbers converts node ids or offsets. An empty list becomes nil.
func numbers[To, From int32 | uint64 | ~int64](list []From) []To {
	out := slices.Grow([]To(nil), len(list))
	for _, n := range list {
		out = append(out, To(n))
	}
	return out
}

func (l metadataLog) Bounds() (start, end record.Offset) {
	return l.ref.LogStart(), l.ref.HighWatermark()
}

// gate keeps the metadata from being read when the broker has ended: the store may
// be closed then, and those who read it do so behind the controller's back.
type gate struct {
	sync.RWMutex
	shut bool
}

func (g *gate) close() {
	g.Lock()
	defer g.Unlock()
	g.shut = true
}

var errStopped = errors.New("the broker has stopped")

// readMax is how much of the metadata is read at once.
const readMax = 1 << 20

func (l metadataLog) Read(from record.Offset, buf []byte) ([]byte, error) {
	l.gate.RLock()
	defer l.gate.RUnlock()
	if l.gate.shut {
		return nil, errStopped
	}
	out, err := l.ref.Read(from, l.ref.HighWatermark(), readMax, buf)
	return out, metadataError(err)
}

func (l metadataLog) DeleteBefore(to record.Offset) {
	l.ref.DeleteRecords(to, func(record.Offset, error) {}) // the next snapshot tries again
}
