package partition

import (
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/internal/producers"
	"github.com/sluicehq/sluice/actors/partition/internal/recovery"
	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/actors/partition/internal/view"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

// shared is what others read of a replica without asking it, and what it keeps
// when it is taken up anew. Its core alone changes it.
type shared struct {
	id   ID
	node uint64
	slog *slog.Logger
	// tell is told of each change of the leader; nil: nobody wants to know.
	tell func(leadership)
	// isrChanged is told of each change of a leader's ISR; it may be nil, too.
	isrChanged func()
	stats      *topicstats.Topic // may be nil

	config atomic.Pointer[Config]
	index  atomic.Pointer[partitionlog.Index]

	logStart, highWatermark, lastStable, logEnd atomic.Int64
	localStart                                  atomic.Int64
	epoch                                       atomic.Int32
	leading                                     atomic.Bool
	alone                                       atomic.Bool // it leads, and nobody else could
	serving                                     atomic.Bool // it may be read
	down                                        atomic.Bool // see Checkup; the watchdog sets it
	leader                                      atomic.Pointer[leadership]
	status                                      atomic.Pointer[Status]

	producers producers.Table
	meter     peakMeter // guarded by producers.Mu
	tier      tierstate.State
	disk      recovery.Refiller

	watch watchers

	// The core's own, over its lives.
	pending []*pending // submitted in this term, in the order of their offsets
	repeats []*pending // their batches are on their way already, at base
	doubted []*pending // to be refused, if this node leads
	open    []*pending // of terms that are over: nobody knows yet what became of them
}

// pending is an append on its way. It is used again for another.
type pending struct {
	Append
	base, end record.Offset
	epoch     int32
	index     uint64 // of its entry, once it is open; 0: not known
	released  bool   // it was answered while the actor was down
	opened    int    // the tick at which its term ended
}

var pendings = sync.Pool{New: func() any { return new(pending) }}

// watchers are those who want to be told.
type watchers struct {
	mu   sync.Mutex
	list []*Watcher
}

func (w *watchers) add(x *Watcher) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = append(w.list, x)
}

func (w *watchers) remove(x *Watcher) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for i, y := range w.list {
		if x == y {
			last := len(w.list) - 1
			w.list[i], w.list[last] = w.list[last], nil
			w.list = w.list[:last]
			return
		}
	}
}

// wake tells everyone. Wake may call nothing here, so the lock can be held.
func (w *watchers) wake() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, x := range w.list {
		x.Wake()
	}
}

// leadership is who leads, with which epoch.
type leadership struct {
	node  uint64
	epoch int32
}

// publish lets others see where the log begins and ends, and wakes those who
// watch when something has moved.
func (s *shared) publish(v *view.View) {
	// A restarted replica may know of less than it showed as leader, so it resigns first.
	moved := !v.Leading && s.leading.Swap(false)
	s.localStart.Store(int64(v.Start))
	for _, x := range [...]struct {
		to  *atomic.Int64
		now record.Offset
	}{{&s.logEnd, v.End}, {&s.highWatermark, v.HW}, {&s.lastStable, v.Stable}, {&s.logStart, s.tier.StartOf(v.Start, v.HW)}} {
		moved = x.to.Swap(int64(x.now)) != int64(x.now) && x.to != &s.logEnd || moved
	}
	moved = s.epoch.Swap(v.Epoch) != v.Epoch || moved
	moved = s.leading.Swap(v.Leading) != v.Leading || moved
	s.alone.Store(v.Leading && v.Alone)
	if moved {
		s.watch.wake()
	}
	if was := s.leader.Load(); was.node != v.Leader || was.epoch != v.Epoch {
		now := &leadership{v.Leader, v.Epoch}
		s.leader.Store(now)
		if s.tell != nil {
			s.tell(*now)
		}
	}
}

// checkEpoch says whether this node leads, with the epoch that a client takes
// for the current one; -1: it does not say.
func (s *shared) checkEpoch(current int32) error { return s.checkLeader(current, Client) }

// checkLeader is checkEpoch for a writer, which may be the one that refills the log.
func (s *shared) checkLeader(current int32, origin partitionlog.Origin) error {
	epoch := s.epoch.Load()
	switch {
	case s.disk.Outage() != nil:
		return fmt.Errorf("%s: %w", s.id, s.notServing())
	case current >= 0 && current < epoch:
		return fmt.Errorf("%s with epoch %d, now %d: %w", s.id, current, epoch, ErrFencedLeaderEpoch)
	case current >= 0 && current > epoch:
		return fmt.Errorf("%s with epoch %d, now %d: %w", s.id, current, epoch, ErrUnknownLeaderEpoch)
	case !s.leading.Load() || s.down.Load():
		return fmt.Errorf("%s: %w", s.id, ErrNotLeader)
	case s.tier.AwaitsTier() && origin != partitionlog.Mirror:
		return fmt.Errorf("%s has lost its log, and waits for the tier: %w", s.id, ErrNotLeader)
	}
	return nil
}

// mirrorMode says whose batches the log takes.
func (s *shared) mirrorMode() MirrorMode {
	if s.tier.Refilling() {
		return MirrorCopying
	}
	return s.config.Load().Mirror
}

// answer ends an append whose batch is in the log at base.
func (s *shared) answer(a *pending, base record.Offset) {
	at := int64(-1)
	if b := record.Batch(a.Batch); b.LogAppendTime() {
		at = b.MaxTimestamp()
	}
	a.finish(Appended{Base: base, LogAppendTime: at, LogStart: record.Offset(s.logStart.Load())})
}

// refuse ends an append that was not appended.
func (s *shared) refuse(a *pending, err error) {
	if a.Origin == Client {
		s.producers.Refused(a.Batch)
	}
	a.finish(Appended{Base: -1, LogAppendTime: -1, LogStart: record.Offset(s.logStart.Load()), Err: fmt.Errorf("append to %s: %w", s.id, err)})
}

// finish calls Done and lets go of a.
func (a *pending) finish(r Appended) {
	done := a.Done
	*a = pending{}
	pendings.Put(a)
	done(r)
}
