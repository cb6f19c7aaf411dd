package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// Appender appends to partitions whichever node leads them, and for other nodes to those
// that this one leads. A message is numbered and sent under the lock sending, so messages
// leave in the order of their numbers.
type Appender struct {
	env     *nodeEnv
	catalog *Catalog
	leaders *Leaders
	orders  orders // of what it receives

	sending sync.Mutex
	sent    uint64
}

// askInOrder is askPeer with a message whose Order is that in which they are sent.
// again is after what time it is sent again; 0: never, as it would do harm.
func askInOrder[A any](ctx context.Context, ap *Appender, node int32, again time.Duration, m func(Order) any) (A, error) {
	return askUntil[A](ctx, ap.env, node, again, func(a *ask.Asker, pid *actor.PID) {
		ap.sending.Lock()
		defer ap.sending.Unlock()
		ap.sent++
		a.Send(pid, m(Order{ap.leaders.run, ap.sent}))
	})
}

// orders are what was received in order: the last number of each sender, by what
// it was about.
type orders struct {
	mu   sync.Mutex
	last map[ordered]uint64
	// floor is below what everything of a run is refused, as what was received
	// above it was forgotten.
	floor map[uint64]uint64
}

type ordered struct {
	run      uint64
	id       partition.ID
	producer int64
}

// Bounds of what is remembered of the past. A message that comes behind so many
// later ones of its sender was abandoned long ago.
const (
	orderedMax = 1 << 14
	orderedAge = 1 << 12
	runsMax    = 1 << 10
)

// accept says whether a message is later than all that came before.
func (s *orders) accept(o Order, id partition.ID, producer int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.last == nil || len(s.floor) > runsMax {
		s.last, s.floor = map[ordered]uint64{}, map[uint64]uint64{}
	}
	key := ordered{o.Run, id, producer}
	if o.Number <= s.floor[o.Run] || o.Number <= s.last[key] {
		return false
	}
	s.last[key] = o.Number
	if len(s.last) > orderedMax {
		s.forget()
	}
	return true
}

// forget forgets what is old.
func (s *orders) forget() {
	newest := map[uint64]uint64{}
	for key, number := range s.last {
		newest[key.run] = max(newest[key.run], number)
	}
	for key, number := range s.last {
		if number+orderedAge < newest[key.run] {
			delete(s.last, key)
			s.floor[key.run] = max(s.floor[key.run], number)
		}
	}
}

func (ap *Appender) appendFor(m Append, done func(Appended)) {
	answer := func(a partition.Appended) {
		done(Appended{int64(a.Base), a.LogAppendTime, int64(a.LogStart), failureOf(a.Err)})
	}
	ref, err := ap.catalog.here(m.ID, m.Epoch)
	if err == nil {
		err = record.Batch(m.Batch).Validate()
	}
	if err == nil && !ap.orders.accept(m.Order, m.ID, record.Batch(m.Batch).ProducerID()) {
		return // abandoned, or in flight already
	}
	if err != nil {
		answer(notAppended(err))
		return
	}
	ap.appendSurely(ref, partition.Append{
		Batch: m.Batch, Origin: m.Origin, All: m.acksAll(), LeaderEpoch: m.Epoch, MarkerCoordinatorEpoch: m.CoordinatorEpoch, Done: answer,
	})
}

// epochAcksAll in Append.CoordinatorEpoch, which only markers use, stands for acks=all.
const epochAcksAll = -2

func (m Append) acksAll() bool { return m.CoordinatorEpoch == epochAcksAll }

func notAppended(err error) partition.Appended {
	return partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: err}
}

// interrupted answers an append whose outcome is unknown.
var interrupted = notAppended(partition.ErrInterrupted)

// appendSurely appends a batch. A marker that is refused because there is a newer
// one, or one like it, is refused when that one is committed: it is on its way
// perhaps, and nothing that is on its way counts.
func (ap *Appender) appendSurely(ref partition.Ref, a partition.Append) {
	done := a.Done
	a.Done = func(r partition.Appended) {
		if !errors.Is(r.Err, partitionlog.ErrFenced) && !errors.Is(r.Err, partitionlog.ErrCoordinatorFenced) {
			done(r)
			return
		}
		end := ref.LogEnd()
		answerLater(ap.env, interrupted, done, func() partition.Appended {
			ctx, cancel := context.WithTimeout(context.Background(), peerMax)
			defer cancel()
			if err := awaitCommit(ctx, ref, a.LeaderEpoch, end); err != nil {
				r.Err = err
			}
			return r
		})
	}
	ref.Append(a)
}

// awaitCommit returns when a partition that this node leads with epoch is
// committed up to an offset.
func awaitCommit(ctx context.Context, ref partition.Ref, epoch int32, to record.Offset) error {
	moved := newBell()
	w := &partition.Watcher{Wake: moved.ring}
	ref.Watch(w)
	defer ref.Unwatch(w)
	for ref.HighWatermark() < to {
		if err := ref.CheckEpoch(epoch); err != nil {
			return err
		}
		select {
		case <-moved:
		case <-ctx.Done():
			return fmt.Errorf("%s: %w: not committed in time", ref.ID(), partition.ErrInterrupted)
		}
	}
	return nil
}

// AppendTo appends a batch to a partition, whichever node leads it. Of one that
// fails it may be unknown whether it will be there.
func (ap *Appender) AppendTo(id partition.ID, a partition.Append) {
	node, epoch, ok := ap.leaders.Leader(id)
	if !ok {
		a.Done(notAppended(fmt.Errorf("append to %s: %w: no leader is known", id, partition.ErrNotLeader)))
		return
	}
	ap.appendAt(node, epoch, id, a)
}

func (ap *Appender) appendAt(node, epoch int32, id partition.ID, a partition.Append) {
	if node == ap.env.Settings.Node {
		ref, err := ap.catalog.here(id, epoch)
		if err != nil {
			a.Done(notAppended(err))
			return
		}
		a.LeaderEpoch = epoch
		ap.appendSurely(ref, a)
		return
	}
	if len(a.Batch) > partition.ReplicatedBatchMax { // the leader would refuse it, if the transport took it there
		a.Done(notAppended(fmt.Errorf("%w: %d bytes, the limit for replication is %d", partition.ErrTooLarge, len(a.Batch), partition.ReplicatedBatchMax)))
		return
	}
	if a.All && a.MarkerCoordinatorEpoch < 0 {
		a.MarkerCoordinatorEpoch = epochAcksAll
	}
	again := time.Duration(0)
	if a.Origin == partition.Coordinator || a.Origin == producers.Inquiry {
		again = askAgain // such a marker is not written twice
	}
	answerLater(ap.env, interrupted, a.Done, func() partition.Appended {
		m, err := askInOrder[Appended](context.Background(), ap, node, again, func(o Order) any {
			return Append{Order: o, ID: id, Epoch: epoch, Origin: a.Origin, CoordinatorEpoch: a.MarkerCoordinatorEpoch, Batch: a.Batch}
		})
		if err == nil {
			err = m.Failure.error()
		} else {
			m = Appended{-1, -1, -1, Failure{}}
			err = fmt.Errorf("append to %s on node %d: %w: %w", id, brokerid.Of(node), partition.ErrInterrupted, err)
		}
		return partition.Appended{Base: record.Offset(m.Base), LogAppendTime: m.LogAppendTime, LogStart: record.Offset(m.LogStart), Err: err}
	})
}

// Target is a partition for a sink, whichever node leads it.
func (ap *Appender) Target(id partition.ID) (producer.Target, error) {
	if ref, err := ap.catalog.Partition(id); err == nil && ref.Leading() {
		return producer.Local(ref), nil
	}
	node, epoch, ok := ap.leaders.Leader(id)
	if !ok {
		return nil, fmt.Errorf("%s: %w: no leader is known", id, partition.ErrNotLeader)
	}
	return target{ap, id, node, epoch}, nil
}

// target is a partition that another node leads.
type target struct {
	ap    *Appender
	id    partition.ID
	node  int32
	epoch int32
}

func (t target) Append(a partition.Append) { t.ap.appendAt(t.node, t.epoch, t.id, a) }

func (t target) Fed(ctx context.Context, producerID int64) (int64, error) {
	m, err := askInOrder[FedTo](ctx, t.ap, t.node, askAgain, func(o Order) any { return Fed{o, t.id, t.epoch, producerID} })
	if err = cmp.Or(err, m.Failure.error()); err != nil {
		return -1, err
	}
	return m.Position, nil
}

func (t target) Config() partition.Config {
	image := t.ap.catalog.image()
	if topic, ok := image.Topic(t.id.Topic); ok {
		if c, err := partition.ParseConfig(t.ap.env.configs(image, topic)); err == nil {
			return c
		}
	}
	return partition.Defaults()
}

func (ap *Appender) lastSequence(m Fed, done func(FedTo)) {
	ref, err := ap.catalog.here(m.ID, m.Epoch)
	if err == nil && !ap.orders.accept(m.Order, m.ID, m.Feeder) {
		return
	}
	if err != nil {
		done(FedTo{-1, failureOf(err)})
		return
	}
	answerLater(ap.env, FedTo{-1, failureOf(partition.ErrInterrupted)}, done, func() FedTo {
		ctx, cancel := context.WithTimeout(context.Background(), peerMax)
		defer cancel()
		last, err := producer.Local(ref).Fed(ctx, m.Feeder)
		return FedTo{last, failureOf(err)}
	})
}
