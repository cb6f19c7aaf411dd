// Package packer packs small batches into runs and empties the shared segments, as package packing decides.
package packer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/badgerdb"
	"github.com/sluicehq/sluice/persistence/internal/batchio"
	"github.com/sluicehq/sluice/persistence/internal/datadir"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/internal/purge"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	packTick  = 500 * time.Millisecond
	packRetry = 10 * time.Second
	// A pass takes packLogs logs, and packSteps runs of each, so that none waits long for a large one.
	packLogs    = 64
	packSteps   = 16
	packWorkers = 2
	// A log with damagedMax unreadable batches is packed no further.
	damagedMax = 64
	// A Badger of convertingBytes at a start has a history of small batches.
	convertingBytes = 64 << 20
	// packReport is how often the conversion of a large store logs its progress.
	packReport = 30 * time.Second
)

// Env is what a Packer knows of the store.
type Env struct {
	Dir    *datadir.Dir
	KV     *badgerdb.DB
	Queue  writes.Queue
	Space  *space.Gate
	Purger *purge.Purger
	Logs   func() []*Log
	Erase  func(gid uint32) // has the files of a deleted log removed
}

// Packer packs logs in the background.
type Packer struct {
	Env
	ctx   context.Context // ends when the store stops
	wake  chan struct{}
	loops sync.WaitGroup

	packed atomic.Int64 // batches since the start
	behind atomic.Bool  // the last pass left work that is due

	Evictor *Evictor

	mu       sync.Mutex // no other lock is taken under it
	schedule packing.Schedule[*Log]
	warned   time.Time
}

// New returns a packer that works from Start until ctx ends.
func New(ctx context.Context, env Env) *Packer {
	p := &Packer{Env: env, ctx: ctx, schedule: packing.Schedule[*Log]{}, wake: make(chan struct{}, 1)}
	p.Evictor = newEvictor(p)
	return p
}

// Start looks at every log once: Badger may hold any number of batches that were never packed.
func (p *Packer) Start() {
	if p.Dir.Offline {
		return
	}
	converting := p.KV.TableBytes() >= convertingBytes
	for _, l := range p.Logs() {
		if l.index.Next() > l.index.Start() {
			l.unshared.Store(converting)
			l.shared.Store(p.Dir.Shared.Segments.Last())
			p.enqueue(l, max(packing.StartDelay, packing.Delay(packing.RunWeight, !l.index.IsRaft())))
		}
	}
	owner := task.Logged(p.Dir.Log, "packing")
	p.Dir.Shared.Progress.Wrote(p.Dir.Shared.Segments.Bytes())
	p.loops.Go(func() { task.Retry(p.ctx.Done(), owner, p.run) })
	p.loops.Go(func() { task.Retry(p.ctx.Done(), owner, p.Evictor.run) })
}

// Wait returns when the packer has stopped.
func (p *Packer) Wait() { p.loops.Wait() }

// Packed is the number of batches that were packed since the start.
func (p *Packer) Packed() int64 { return p.packed.Load() }

// Behind reports whether the last pass left work that is due.
func (p *Packer) Behind() bool { return p.behind.Load() }

func (p *Packer) grew(l *Log, weight int64) {
	if now := l.weight.Add(weight); packing.Crossed(now-weight, now) {
		p.enqueue(l, packing.Delay(now, !l.index.IsRaft()))
	}
}

func (p *Packer) enqueue(l *Log, delay time.Duration) {
	p.mu.Lock()
	if p.schedule.Add(l, time.Now().Add(delay)) {
		l.settled.Store(int64(l.index.Next()))
	}
	p.mu.Unlock()
	task.Notify(p.wake)
}

// dequeue takes l off the schedule.
func (p *Packer) dequeue(l *Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.schedule, l)
}

// Waiting is the number of logs that are scheduled.
func (p *Packer) Waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.schedule)
}

func (p *Packer) run() {
	caughtUp, rest := time.Now(), packTick
	for backoff.Sleep(p.ctx, rest) {
		began := time.Now()
		behind, err := p.pass(began)
		p.warn(err)
		p.behind.Store(behind)
		if rest = min(packTick, time.Since(began)); !behind {
			caughtUp, rest = time.Now(), packTick
		} else if time.Since(caughtUp) >= packReport {
			caughtUp = time.Now()
			p.Dir.Log.Info("packing small batches into runs", "batches_packed", p.packed.Load(), "logs_waiting", p.Waiting())
		}
		if p.Waiting() == 0 {
			select {
			case <-p.ctx.Done():
			case <-p.wake:
			}
			caughtUp = time.Now()
		}
	}
}

// warn logs a failure, at most once a minute.
func (p *Packer) warn(err error) {
	if err == nil || errors.Is(err, health.ErrClosed) {
		return
	}
	p.mu.Lock()
	due := time.Since(p.warned) >= time.Minute
	if due {
		p.warned = time.Now()
	}
	p.mu.Unlock()
	if due {
		p.Dir.Log.Warn("cannot pack small batches, which stay where they are; retrying", "err", err)
	}
}

// pass packs logs that are due at now, and reports whether more is due.
func (p *Packer) pass(now time.Time) (behind bool, err error) {
	if p.Waiting() == 0 || !p.room() {
		return false, nil
	}
	p.mu.Lock()
	due := p.schedule.Take(now, packLogs)
	p.mu.Unlock()
	var unfinished atomic.Bool
	err = task.All(due, packWorkers, func(l *Log) error {
		j := newPackJob(l)
		if !l.index.IsRaft() {
			j.to = record.Offset(l.settled.Load())
		}
		more, err := p.pack(j, packSteps)
		switch {
		case err != nil:
			p.enqueue(l, packRetry)
		case more:
			unfinished.Store(true)
			p.enqueue(l, 0)
			l.settled.Store(int64(j.to))
		case j.to < l.index.Next() && l.index.Start() < l.index.Next():
			p.enqueue(l, packing.Delay(0, true))
		case j.left < packing.MinWeight:
			l.unshared.Store(false)
		}
		return err
	})
	return len(due) == packLogs || unfinished.Load(), err
}

// pack takes at most so many steps of j; -1 is no limit.
func (p *Packer) pack(j *packJob, steps int) (more bool, err error) {
	l := j.log
	l.weight.Store(0)
	l.index.Editor.Lock()
	l.damaged = slices.DeleteFunc(l.damaged, l.readable)
	l.index.Editor.Unlock()
	for more = true; more && err == nil && steps != 0; steps-- {
		if p.ctx.Err() != nil {
			return false, health.ErrClosed
		}
		more, err = p.step(j)
	}
	p.packed.Add(int64(j.packed))
	if l.index.Removed() {
		p.Erase(l.index.GID) // again: the step may have written after the first time
		return false, nil
	}
	if l.index.Placement.Failure() != nil { // its batches stay where they are
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("log %s: %w", l.index.Name, err)
	}
	p.grew(l, j.left)
	return more, nil
}

func (p *Packer) step(j *packJob) (more bool, err error) {
	l := j.log
	l.index.Editor.Lock()
	defer l.index.Editor.Unlock()
	if l.index.Removed() || l.index.Placement.Failure() != nil {
		return false, nil
	}
	if len(l.damaged) >= damagedMax {
		return false, fmt.Errorf("%d or more batches are damaged; stop the node and run sluice check", damagedMax)
	}
	edit := l.index.BeginEdit()
	more, err = j.step(p.room())
	if errors.Is(err, writes.ErrStale) || err != nil && edit.Disturbed() {
		return true, nil
	}
	if d, ok := errors.AsType[*health.ErrDamaged](err); ok {
		if at := (layout.Span{First: d.Doubts[0].First, Next: d.Doubts[0].Next}); !slices.Contains(l.damaged, at) && !l.readable(at) {
			p.Dir.Log.Warn("a damaged batch is not packed until it is repaired", "err", err)
			l.damaged = append(l.damaged, at)
			return true, nil
		}
	}
	return more, err
}

func (p *Packer) room() bool {
	return packing.Room(p.Space.Spare(), p.Purger.Count())
}

// Log is what the packer keeps of one log. The invariants:
//
//   - Its pack segments are written, and its index values replaced, under the editor's lock.
//   - It has no batch in a shared segment that is newer than shared.
type Log struct {
	packer *Packer
	index  *index.Log

	weight atomic.Int64  // about what waits for packing
	shared atomic.Uint32 // the newest shared segment that the log may refer to
	// settled is where the log ended when it was scheduled. A channel is packed no further.
	settled atomic.Int64
	// unshared keeps the log from sharing until it is packed. After a failure it would else pin every
	// shared segment. In a conversion its newest batches would be packed first, and keep retention
	// from freeing the files after theirs.
	unshared atomic.Bool
	// damaged are the batches that packing leaves where they are, under the editor's lock.
	damaged []layout.Span
}

// Add returns the packer's part of a log.
func (p *Packer) Add(l *index.Log) *Log { return &Log{packer: p, index: l} }

// MayShare reports whether new batches may go to a shared segment.
func (l *Log) MayShare() bool { return !l.unshared.Load() }

// SharedIn is told of each shared segment that gets a batch of the log.
func (l *Log) SharedIn(segment uint32) { l.shared.Store(segment) }

// Committed is told of the entries that Badger has taken.
func (l *Log) Committed(entries ...layout.Entry) {
	weight := int64(0)
	for _, e := range entries {
		if logindex.Own(e.At.Segment) {
			weight += packing.Weight(1, 0)
		} else {
			weight += packing.Weight(1, int64(e.Bytes))
		}
	}
	l.packer.grew(l, weight)
}

// Resume schedules a log that has been offline.
func (l *Log) Resume() { l.packer.enqueue(l, packRetry) }

// Pack packs all that Badger has of the log, due or not.
func (l *Log) Pack() error {
	_, err := l.packer.pack(newPackJob(l), -1)
	return err
}

// Evacuate moves the live batches out of one of the log's own segments. It needs the editor's lock.
func (l *Log) Evacuate(segment uint32) error {
	j := newPackJob(l)
	j.everywhere, j.evict = true, func(id uint32) bool { return id == segment }
	for j.to = l.index.Next(); ; {
		if more, err := j.step(false); err != nil || !more {
			return err
		}
	}
}

// packedTo returns the offset below which the index outside a generation is dead, and that where
// the head begins.
func (l *Log) packedTo() (live, cursor record.Offset, err error) {
	start, err := l.index.DurableStart()
	cursor, failed := l.index.KV.Offset(keys.Cursor(l.index.GID))
	live = max(start, l.index.Rewritten())
	return live, max(cursor, live), errors.Join(err, failed)
}

// readable reads the first batch of s as any reader would, which reports damage.
func (l *Log) readable(s layout.Span) bool {
	b, err := batchio.ReadBatches(l.index, max(s.First, l.index.Start()), s.Next, 1, nil, nil, nil)
	record.PutBuffer(b)
	return !health.IsDamage(err)
}
