package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/ask"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// peerMax is how long another node may take to answer. Who has no answer asks
	// again; nothing is lost but time.
	peerMax = 5 * time.Second
	// askAgain is after what time a question may have got lost, or its answer: the
	// way between nodes does not carry what was on it when it broke. It is longer
	// than a coordinator lets a transaction wait for the one before.
	askAgain = 1200 * time.Millisecond
)

// startPeer starts what answers other nodes.
func (b *Broker) startPeer() error {
	props := b.env.Tree.Props("peer", supervise.Default, func() actor.Actor { return &Peer{b} })
	if _, err := b.under.SpawnNamed(props, "peer"); err != nil {
		return fmt.Errorf("start broker/peer: %w", err)
	}
	return nil
}

const peerPath = "broker/peer"

// peerOf is what answers on another node.
func peerOf(node int32) *actor.PID { return actor.NewPID(strconv.Itoa(int(node)), peerPath) }

// tell sends m to the peer of another node and waits for nothing.
func (b *Broker) tell(node int32, m any) { b.under.system.Root.Send(peerOf(node), m) }

// askPeer asks the peer of another node, more than once if it has to: m must do no
// harm when it comes twice. It blocks.
func askPeer[A any](ctx context.Context, b *Broker, node int32, m any) (A, error) {
	return askUntil[A](ctx, b, node, askAgain, func(a *ask.Asker, pid *actor.PID) { a.Send(pid, m) })
}

// askInOrder is askPeer with a message whose Order is that in which they are sent.
// again is after what time it is sent again; 0: never, as it would do harm.
func askInOrder[A any](ctx context.Context, b *Broker, node int32, again time.Duration, m func(Order) any) (A, error) {
	return askUntil[A](ctx, b, node, again, func(a *ask.Asker, pid *actor.PID) {
		b.sending.Lock()
		defer b.sending.Unlock()
		b.sent++
		a.Send(pid, m(Order{b.run, b.sent}))
	})
}

// askUntil takes the first answer to what send sends.
func askUntil[A any](ctx context.Context, b *Broker, node int32, again time.Duration, send func(*ask.Asker, *actor.PID)) (A, error) {
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	asker := ask.NewAsker(b.under.system)
	defer asker.Close()
	pid := peerOf(node)
	for {
		send(asker, pid)
		answer, err := ask.Answer[A](ctx, asker, again, pid)
		if !errors.Is(err, context.DeadlineExceeded) || ctx.Err() != nil {
			return answer, err
		}
	}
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
// later ones of its sender was given up long ago.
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

// here is a partition that this node leads with epoch.
func (b *Broker) here(id partition.ID, epoch int32) (partition.Ref, error) {
	ref, err := b.Partition(id)
	if err == nil {
		err = ref.CheckEpoch(epoch)
	}
	return ref, err
}

func (b *Broker) appendFor(m Append, done func(Appended)) {
	answer := func(a partition.Appended) {
		done(Appended{int64(a.Base), a.LogAppendTime, int64(a.LogStart), failureOf(a.Err)})
	}
	ref, err := b.here(m.ID, m.Epoch)
	if err == nil {
		err = record.Batch(m.Batch).Validate()
	}
	if err == nil && !b.orders.accept(m.Order, m.ID, record.Batch(m.Batch).ProducerID()) {
		return // given up, or on its way already
	}
	if err != nil {
		answer(partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: err})
		return
	}
	b.appendSurely(ref, partition.Append{
		Batch: m.Batch, Origin: m.Origin, All: m.CoordinatorEpoch == epochAcksAll, LeaderEpoch: m.Epoch, MarkerCoordinatorEpoch: m.CoordinatorEpoch, Done: answer,
	})
}

// epochAcksAll in Append.CoordinatorEpoch, which only markers use, stands for
// acks=all. Older nodes refuse a longer message, and ignore any negative epoch.
const epochAcksAll = -2

// interrupted answers an append whose outcome is unknown.
var interrupted = partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: partition.ErrInterrupted}

// appendSurely appends a batch. A marker that is refused because there is a newer
// one, or one like it, is refused when that one is committed: it is on its way
// perhaps, and nothing that is on its way counts.
func (b *Broker) appendSurely(ref partition.Ref, a partition.Append) {
	done := a.Done
	a.Done = func(r partition.Appended) {
		if !errors.Is(r.Err, partitionlog.ErrFenced) && !errors.Is(r.Err, partitionlog.ErrCoordinatorFenced) {
			done(r)
			return
		}
		end := ref.LogEnd()
		answerLater(b, interrupted, done, func() partition.Appended {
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
	moved := make(chan struct{}, 1)
	w := &partition.Watcher{Wake: func() {
		select {
		case moved <- struct{}{}:
		default:
		}
	}}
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
func (b *Broker) AppendTo(id partition.ID, a partition.Append) {
	node, epoch, ok := b.Leader(id)
	if !ok {
		a.Done(partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: fmt.Errorf("append to %s: %w: no leader is known", id, partition.ErrNotLeader)})
		return
	}
	b.appendAt(node, epoch, id, a)
}

func (b *Broker) appendAt(node, epoch int32, id partition.ID, a partition.Append) {
	if node == b.env.Settings.Node {
		ref, err := b.here(id, epoch)
		if err != nil {
			a.Done(partition.Appended{Base: -1, LogAppendTime: -1, LogStart: -1, Err: err})
			return
		}
		a.LeaderEpoch = epoch
		b.appendSurely(ref, a)
		return
	}
	if a.All && a.MarkerCoordinatorEpoch < 0 {
		a.MarkerCoordinatorEpoch = epochAcksAll
	}
	again := time.Duration(0)
	if a.Origin == partition.Coordinator {
		again = askAgain // such a marker is not written twice
	}
	answerLater(b, interrupted, a.Done, func() partition.Appended {
		m, err := askInOrder[Appended](context.Background(), b, node, again, func(o Order) any {
			return Append{Order: o, ID: id, Epoch: epoch, Origin: a.Origin, CoordinatorEpoch: a.MarkerCoordinatorEpoch, Batch: a.Batch}
		})
		if err == nil {
			err = m.Failure.error()
		} else {
			m = Appended{-1, -1, -1, Failure{}}
			err = fmt.Errorf("append to %s on node %d: %w: %w", id, node, partition.ErrInterrupted, err)
		}
		return partition.Appended{Base: record.Offset(m.Base), LogAppendTime: m.LogAppendTime, LogStart: record.Offset(m.LogStart), Err: err}
	})
}

// Target is a partition for a sink, whichever node leads it.
func (b *Broker) Target(id partition.ID) (producer.Target, error) {
	if ref, err := b.Partition(id); err == nil && ref.Leading() {
		return producer.Local(ref), nil
	}
	node, epoch, ok := b.Leader(id)
	if !ok {
		return nil, fmt.Errorf("%s: %w: no leader is known", id, partition.ErrNotLeader)
	}
	return target{b, id, node, epoch}, nil
}

// target is a partition that another node leads.
type target struct {
	b     *Broker
	id    partition.ID
	node  int32
	epoch int32
}

func (t target) Append(a partition.Append) { t.b.appendAt(t.node, t.epoch, t.id, a) }

func (t target) Fed(ctx context.Context, feeder int64) (int64, error) {
	m, err := askInOrder[FedTo](ctx, t.b, t.node, askAgain, func(o Order) any { return Fed{o, t.id, t.epoch, feeder} })
	if err == nil {
		err = m.Failure.error()
	}
	if err != nil {
		return -1, err
	}
	return m.Position, nil
}

func (t target) Config() partition.Config {
	image := t.b.image()
	if topic, ok := image.Topic(t.id.Topic); ok {
		if c, err := partition.ParseConfig(t.b.configs(image, topic)); err == nil {
			return c
		}
	}
	return partition.Defaults()
}

func (b *Broker) fedFor(m Fed, done func(FedTo)) {
	ref, err := b.here(m.ID, m.Epoch)
	if err == nil && !b.orders.accept(m.Order, m.ID, m.Feeder) {
		return
	}
	if err != nil {
		done(FedTo{-1, failureOf(err)})
		return
	}
	answerLater(b, FedTo{-1, failureOf(partition.ErrInterrupted)}, done, func() FedTo {
		ctx, cancel := context.WithTimeout(context.Background(), peerMax)
		defer cancel()
		last, err := producer.Local(ref).Fed(ctx, m.Feeder)
		return FedTo{last, failureOf(err)}
	})
}

// AddToTxn asks the coordinator of a transactional id, on whichever node it is.
func (b *Broker) AddToTxn(a txn.Add) {
	ref, err := b.Txn(a.TransactionalID)
	if err == nil {
		ref.Add(a)
		return
	}
	var away *NotCoordinatorError
	if !errors.As(err, &away) {
		a.Done(codes(len(a.Partitions), coordinatorCode(err)))
		return
	}
	unavailable := codes(len(a.Partitions), kerr.CoordinatorNotAvailable.Code)
	answerLater(b, unavailable, a.Done, func() []int16 {
		m, err := askPeer[AddedToTxn](context.Background(), b, away.Node, AddToTxn{
			a.TransactionalID, a.ProducerID, a.Epoch, a.Version, a.VerifyOnly, a.Wait, a.Partitions,
		})
		if err != nil || len(m.Codes) != len(a.Partitions) {
			return unavailable
		}
		return m.Codes
	})
}

func (b *Broker) addFor(m AddToTxn, done func(AddedToTxn)) {
	ref, err := b.Txn(m.TransactionalID)
	if err != nil {
		done(AddedToTxn{codes(len(m.Partitions), coordinatorCode(err))})
		return
	}
	ref.Add(txn.Add{
		TransactionalID: m.TransactionalID, ProducerID: m.ProducerID, Epoch: m.ProducerEpoch, Partitions: m.Partitions,
		Version: m.Version, VerifyOnly: m.VerifyOnly, Wait: m.Wait, Done: func(list []int16) { done(AddedToTxn{list}) },
	})
}

func codes(n int, code int16) []int16 {
	list := make([]int16, n)
	for i := range list {
		list[i] = code
	}
	return list
}

// coordinatorCode is what a client is told of a coordinator that cannot be asked.
func coordinatorCode(err error) int16 {
	switch {
	case errors.Is(err, ErrNotCoordinator):
		return kerr.NotCoordinator.Code
	case errors.Is(err, ErrCoordinatorLoading):
		return kerr.CoordinatorLoadInProgress.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

// Coordinate asks the coordinator of a group, on whichever node it is.
func (b *Broker) Coordinate(id string, body kmsg.Request, done func(kmsg.Response)) {
	ref, err := b.Group(id)
	if err == nil {
		ref.Handle(group.Request{Client: group.Client{ID: "share"}, Body: body, Done: done})
		return
	}
	var away *NotCoordinatorError
	if !errors.As(err, &away) {
		done(group.Refuse(body, coordinatorCode(err)))
		return
	}
	m := Coordinate{id, body.Key(), body.GetVersion(), body.AppendTo(nil)}
	unavailable := group.Refuse(body, kerr.CoordinatorNotAvailable.Code)
	answerLater(b, unavailable, done, func() kmsg.Response {
		answer, err := askPeer[Coordinated](context.Background(), b, away.Node, m)
		resp := body.ResponseKind()
		resp.SetVersion(m.Version)
		if err != nil || resp.ReadFrom(answer.Body) != nil {
			return unavailable
		}
		return resp
	})
}

func (b *Broker) coordinateFor(m Coordinate, done func(Coordinated)) {
	body := kmsg.RequestForKey(m.Key)
	if body == nil || m.Version < 0 || m.Version > body.MaxVersion() {
		done(Coordinated{})
		return
	}
	body.SetVersion(m.Version)
	if err := body.ReadFrom(m.Body); err != nil {
		done(Coordinated{})
		return
	}
	answer := func(resp kmsg.Response) {
		resp.SetVersion(m.Version)
		done(Coordinated{resp.AppendTo(nil)})
	}
	ref, err := b.Group(m.Group)
	if err != nil {
		answer(group.Refuse(body, coordinatorCode(err)))
		return
	}
	ref.Handle(group.Request{Client: group.Client{ID: "share"}, Body: body, Done: answer})
}

// ForgetShare has all nodes read anew what is kept of a share group.
func (b *Broker) ForgetShare(groupID string) {
	b.Share().Forget(groupID)
	for _, node := range b.leaders.peers() {
		b.tell(node, ForgetShare{groupID})
	}
}

// Elect has a partition led by another of its replicas. It blocks until that
// replica is about to lead.
func (b *Broker) Elect(ctx context.Context, id partition.ID, to int32) error {
	node, epoch, ok := b.Leader(id)
	switch {
	case !ok:
		return fmt.Errorf("%s: %w: no leader is known", id, partition.ErrNotLeader)
	case node == b.env.Settings.Node:
		done := make(chan Elected, 1)
		b.electFor(Elect{id, epoch, to}, func(e Elected) { done <- e })
		select {
		case e := <-done:
			return e.Failure.error()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	m, err := askPeer[Elected](ctx, b, node, Elect{id, epoch, to})
	if err == nil {
		err = m.Failure.error()
	}
	return err
}

func (b *Broker) electFor(m Elect, done func(Elected)) {
	ref, err := b.here(m.ID, m.Epoch)
	if err == nil && m.To != b.Node() && b.disks.isFull(m.To) {
		err = fmt.Errorf("node %d cannot lead %s: %w", m.To, m.ID, errDiskFull)
	} else if err == nil && m.To != b.Node() && !b.watchdog.fit(m.ID, uint64(m.To)) {
		err = fmt.Errorf("node %d cannot lead %s: it is unhealthy; see sluice cluster health", m.To, m.ID)
	}
	if err != nil {
		done(Elected{failureOf(err)})
		return
	}
	ref.Transfer(uint64(m.To), func(err error) { done(Elected{failureOf(err)}) })
}
