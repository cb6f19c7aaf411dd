package share

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// part finds a partition of a group. One that is not known yet is loaded; until
// then it has no state.
func (a *Actor) part(k key) (*part, int16) {
	t, known := a.World().TopicByID(k.topic)
	if !known {
		return nil, kerr.UnknownTopicID.Code
	}
	if p := a.parts[k]; p != nil && a.leads(p) {
		p.left = false
		return p, 0
	}
	if k.partition < 0 || k.partition >= t.Partitions {
		return nil, kerr.UnknownTopicOrPartition.Code
	}
	ref, err := a.Partition(partition.ID{Topic: t.Name, Index: k.partition})
	if err != nil || !ref.Leading() {
		return nil, kerr.NotLeaderForPartition.Code
	}
	p := &part{key: k, ref: ref, leader: ref.LeaderEpoch(), waiting: map[*fetch]bool{}, stats: a.tally.entry(k.group, t.Name)}
	of := fmt.Sprintf("of share group %q for %s", k.group, ref.ID())
	p.stateWork = a.incarnation.Work("loading or storing the state " + of)
	p.letterWork = a.incarnation.Work("writing the dead letters " + of)
	p.letterWork.Background = true
	s := a.shares
	p.watcher = &partition.Watcher{Wake: func() { s.put(moved{p}) }}
	a.parts[k] = p
	ref.Watch(p.watcher)
	a.load(p)
	return p, 0
}

// leads says whether this node leads a partition as it did when it was loaded.
// One that it does not lead any more is forgotten: another node hands out its
// records, and what members here have of it is theirs no longer.
func (a *Actor) leads(p *part) bool {
	if p.gone || p.ref.Leading() && p.ref.LeaderEpoch() == p.leader {
		return !p.gone
	}
	a.drop(p, kerr.NotLeaderForPartition.Code)
	return false
}

// drop forgets a partition; whoever looks at it next has it loaded anew.
func (a *Actor) drop(p *part, code int16) {
	if p.gone {
		return
	}
	a.abandon(p)
	delete(a.parts, p.key)
	for _, done := range append(p.now, p.next...) {
		done(code)
	}
	p.now, p.next = nil, nil
	a.wake(p)
}

// abandon ends the work on a partition. Whoever loads it next finds its archiving records.
func (a *Actor) abandon(p *part) {
	p.gone = true
	p.stateWork.Done()
	p.letterWork.Done()
	p.ref.Unwatch(p.watcher)
	a.tally.pending(p, -size(p.letters))
	p.letters = nil
}

func (a *Actor) load(p *part) {
	p.stateWork.Begin()
	b := kmsg.NewPtrReadShareGroupStateRequest()
	b.GroupID = p.group
	t := kmsg.NewReadShareGroupStateRequestTopic()
	t.TopicID = p.topic
	q := kmsg.NewReadShareGroupStateRequestTopicPartition()
	q.Partition, q.LeaderEpoch = p.partition, p.leader
	t.Partitions = append(t.Partitions, q)
	b.Topics = append(b.Topics, t)
	s := a.shares
	a.Coordinate(p.group, b, func(resp kmsg.Response) {
		got := resp.(*kmsg.ReadShareGroupStateResponse).Topics[0].Partitions[0]
		m := loaded{part: p, epoch: got.StateEpoch, start: got.StartOffset, code: got.ErrorCode}
		for _, k := range got.StateBatches {
			m.runs = append(m.runs, Run{First: k.FirstOffset, Last: k.LastOffset, State: Delivery(k.DeliveryState), Count: k.DeliveryCount})
		}
		s.put(m)
	})
}

// coordinatorWait is when a coordinator is asked again that could not answer.
const coordinatorWait = 100 * time.Millisecond

func (a *Actor) askAgain(p *part) {
	s := a.shares
	a.incarnation.AfterFunc(coordinatorWait, func() { s.put(again{p}) })
}

// again asks for the state of a partition once more, or has it kept as it is by
// now.
func (a *Actor) again(p *part) {
	switch {
	case !a.leads(p):
	case p.state == nil:
		a.load(p)
	default:
		p.writing, p.dirty = false, true
		a.write(p)
	}
}

func (a *Actor) loaded(m loaded) {
	p := m.part
	switch {
	case p.gone:
	case noCoordinator(m.code) && len(p.waiting) > 0: // members know no such error of a partition
		a.askAgain(p)
	case m.code != 0:
		for f := range p.waiting {
			if a.parked[f] {
				f.errors[place{p.topic, p.partition}] = m.code
				a.answer(f)
			}
		}
		a.drop(p, m.code)
	case m.start >= 0:
		p.stateWork.Done()
		p.epoch = m.epoch
		p.state = NewPartition(m.start, a.deliveryMax(p.group), a.locksMax(p.group))
		p.state.Restore(m.runs)
		a.finishArchiving(p, slices.DeleteFunc(slices.Clone(p.state.runs), func(r Run) bool { return r.State != archiving }))
		a.wake(p)
	default:
		p.epoch = m.epoch
		a.begin(p)
	}
}

func noCoordinator(code int16) bool {
	return code == kerr.CoordinatorLoadInProgress.Code || code == kerr.CoordinatorNotAvailable.Code || code == kerr.NotCoordinator.Code
}

// begin finds out where a group begins that has not looked at the partition
// before.
func (a *Actor) begin(p *part) {
	reset, s := a.config(p.group, "share.auto.offset.reset"), a.shares
	text, byTime := strings.CutPrefix(reset, "by_duration:")
	switch {
	case byTime:
		age, err := duration(text)
		task.Go(s.crashed, func() {
			start := p.ref.HighWatermark()
			if err == nil {
				var o record.Offset
				if o, err = offsetAt(a.incarnation.Context(), p.ref, time.Now().Add(-age)); o >= 0 {
					start = o
				}
			}
			s.put(begun{p, int64(start), err})
		})
	case reset == "earliest":
		a.begun(begun{part: p, start: int64(p.ref.LogStart())})
	default:
		a.begun(begun{part: p, start: int64(p.ref.HighWatermark())})
	}
}

// offsetAt waits out a failure of the tier: starting at the log end instead would skip records.
func offsetAt(ctx context.Context, ref partition.Ref, t time.Time) (record.Offset, error) {
	for {
		o, _, _, err := ref.OffsetAt(t.UnixMilli())
		switch {
		case !errors.Is(err, partition.ErrTierUnavailable):
			return o, err
		case !ref.Leading() || ctx.Err() != nil:
			return ref.LogStart(), nil
		}
		time.Sleep(time.Second)
	}
}

func (a *Actor) begun(m begun) {
	p := m.part
	if p.gone {
		return
	}
	if m.err != nil {
		a.Logger.Warn("cannot look up the share group's start offset; starting at the log end", "group", p.group, "partition", p.ref.ID(), "err", m.err)
	}
	p.state = NewPartition(m.start, a.deliveryMax(p.group), a.locksMax(p.group))
	a.changed(p, nil)
}

// changed has the state of a partition kept. done is told when it is.
func (a *Actor) changed(p *part, done func(code int16)) {
	p.dirty = true
	if runs := p.state.givenUp; len(runs) > 0 {
		p.state.givenUp = nil
		p.next = append(p.next, func(code int16) {
			if code == 0 {
				a.finishArchiving(p, runs)
			}
		})
	}
	if done != nil {
		p.next = append(p.next, done)
	}
	a.write(p)
	a.wake(p)
}

func (a *Actor) write(p *part) {
	if p.writing || !p.dirty || p.gone {
		return
	}
	p.writing, p.dirty = true, false
	p.stateWork.Begin()
	p.now, p.next = append(p.now, p.next...), nil
	b := kmsg.NewPtrWriteShareGroupStateRequest()
	b.Version, b.GroupID = 1, p.group
	t := kmsg.NewWriteShareGroupStateRequestTopic()
	t.TopicID = p.topic
	q := kmsg.NewWriteShareGroupStateRequestTopicPartition()
	q.Partition, q.StateEpoch, q.LeaderEpoch = p.partition, p.epoch, p.leader
	q.StartOffset, q.DeliveryCompleteCount = p.state.Start(), int32(p.state.Done())
	for _, r := range p.state.Keep() {
		q.StateBatches = append(q.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: r.First, LastOffset: r.Last, DeliveryState: int8(r.State), DeliveryCount: r.Count,
		})
	}
	t.Partitions = append(t.Partitions, q)
	b.Topics = append(b.Topics, t)
	s := a.shares
	a.Coordinate(p.group, b, func(resp kmsg.Response) {
		s.put(kept{p, resp.(*kmsg.WriteShareGroupStateResponse).Topics[0].Partitions[0].ErrorCode})
	})
}

// kept goes on after a write. What the coordinator refuses is not so: the
// partition is loaded anew. One that only could not answer, as while it moves to
// another node, is asked until it does, and whoever waits for it goes on waiting.
func (a *Actor) kept(m kept) {
	p := m.part
	if p.gone {
		return
	}
	if noCoordinator(m.code) {
		a.askAgain(p)
		return
	}
	if m.code != 0 {
		a.Logger.Warn("cannot persist share group state", "group", p.group, "partition", p.ref.ID(), "err", kerr.ErrorForCode(m.code))
		a.drop(p, m.code)
		return
	}
	p.writing = false
	p.stateWork.Done()
	now := p.now
	p.now = nil
	for _, done := range now {
		done(0)
	}
	a.write(p)
	a.dropLeft(p)
}

// wake has the fetches that wait for a partition look once more.
func (a *Actor) wake(p *part) {
	if len(p.waiting) == 0 || !p.gone && (p.state == nil || p.busy || !a.hasMore(p)) {
		return
	}
	for _, f := range a.inOrder(p.waiting) {
		if a.parked[f] {
			a.attempt(f)
		}
	}
}

func (a *Actor) hasMore(p *part) bool {
	next, may := p.state.Next()
	return may && next < int64(a.end(p))
}
