package persistence

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

const (
	packTick  = 500 * time.Millisecond
	packRetry = 10 * time.Second
	// A pass takes packLogs logs, and packSteps runs of each, so that none waits long for a large one.
	packLogs  = 64
	packSteps = 16
	// Emptying shared segments must keep up with the producers, and mostly waits for fsyncs.
	packWorkers  = 2
	drainWorkers = 8
	// packReport is how often the conversion of a large store logs its progress.
	packReport = 30 * time.Second
)

// head is what a log keeps for the packer.
type head struct {
	weight atomic.Int64  // about what waits for packing
	shared atomic.Uint32 // the newest shared segment that the log may refer to
	// settled is where the log ended when it was scheduled. A channel is packed no further.
	settled atomic.Int64
	// damaged is the batch that stopped the last packing, under editor.mu. Packing waits until that can
	// be read, since each attempt would copy the batches before it again.
	damaged *Doubt
}

// packer packs logs in the background, and empties the shared segments.
type packer struct {
	*logEnv
	logs *catalogue
	quit <-chan struct{}
	wake chan struct{}
	done chan struct{}

	packed atomic.Int64 // batches since the start

	mu       sync.Mutex // no other lock is taken under it
	schedule packing.Schedule[*Log]
}

func newPacker(logs *catalogue, quit <-chan struct{}) *packer {
	return &packer{
		logEnv: logs.logEnv, logs: logs, quit: quit, schedule: packing.Schedule[*Log]{},
		wake: make(chan struct{}, 1), done: make(chan struct{}),
	}
}

// start looks at every log once, which is also how a store of an earlier format is converted.
func (p *packer) start() {
	for _, l := range p.logs.sortedLogs() {
		if l.Next() > l.Start() {
			l.head.shared.Store(p.dir.shared.Segments.Last())
			p.enqueue(l, max(packing.StartDelay, packing.Delay(packing.RunWeight, l.channel())))
		}
	}
	owner := task.Logged(p.opt.Log, "packing")
	task.Go(owner, func() {
		defer close(p.done)
		task.Retry(p.quit, owner, p.run)
	})
}

// channel reports whether l holds anything but Raft entries.
func (l *Log) channel() bool { return !l.raft.Load() }

// committed is told of each item that Badger has taken.
func (p *packer) committed(it *item) {
	weigh := func(e Entry) int64 {
		if logindex.Own(e.at.Segment) {
			return packing.Weight(1, 0)
		}
		return packing.Weight(1, int64(e.Bytes))
	}
	switch {
	case it.b != nil:
		weight := int64(0)
		for _, e := range it.b.entries {
			weight += weigh(e)
		}
		p.grew(it.b.log, weight)
	case it.commits():
		for i := range it.w.Appends {
			p.grew(it.w.Appends[i].Log, weigh(it.w.Appends[i].entry()))
		}
	}
}

func (p *packer) grew(l *Log, weight int64) {
	if now := l.head.weight.Add(weight); packing.Crossed(now-weight, now) {
		p.enqueue(l, packing.Delay(now, l.channel()))
	}
}

func (p *packer) enqueue(l *Log, delay time.Duration) {
	p.mu.Lock()
	if p.schedule.Add(l, time.Now().Add(delay)) {
		l.head.settled.Store(int64(l.Next()))
	}
	p.mu.Unlock()
	p.nudge()
}

func (p *packer) nudge() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// waiting is the number of logs that are scheduled.
func (p *packer) waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.schedule)
}

func (p *packer) run() {
	var oldest, retry time.Time // of the shared segments, and of a failed attempt to empty them
	var logged time.Time
	caughtUp, rest := time.Now(), packTick
	for sleep(p.quit, rest) {
		began, shared := time.Now(), p.dir.shared.Segments.Last() != 0
		if !shared || oldest.IsZero() {
			oldest = began
		}
		var err error
		if shared && began.After(retry) && p.space.backlog(p.dir.shared).Due(began.Sub(oldest)) {
			if err = p.drain(); err == nil {
				oldest = began
			} else {
				retry = time.Now().Add(packRetry)
			}
		}
		behind, failed := p.pass(time.Now())
		if err = cmp.Or(err, failed); err != nil && !errors.Is(err, ErrClosed) && time.Since(logged) >= time.Minute {
			logged = time.Now()
			p.opt.Log.Warn("cannot pack small batches, which stay where they are; retrying", "err", err)
		}
		if rest = min(packTick, time.Since(began)); !behind {
			caughtUp, rest = time.Now(), packTick
		} else if time.Since(caughtUp) >= packReport {
			caughtUp = time.Now()
			p.opt.Log.Info("packing small batches into runs", "batches_packed", p.packed.Load(), "logs_waiting", p.waiting())
		}
		if !shared && p.waiting() == 0 {
			select {
			case <-p.quit:
			case <-p.wake:
			}
			oldest, caughtUp = time.Now(), time.Now()
		}
	}
}

// pass packs logs that are due at now, and reports whether more is due.
func (p *packer) pass(now time.Time) (behind bool, err error) {
	if p.waiting() == 0 || !p.room() {
		return false, nil
	}
	p.mu.Lock()
	due := p.schedule.Take(now, packLogs)
	p.mu.Unlock()
	var unfinished atomic.Bool
	err = inParallel(due, packWorkers, func(l *Log) error {
		j := newPackJob(l)
		if l.channel() {
			j.to = record.Offset(l.head.settled.Load())
		}
		more, err := p.pack(j, packSteps)
		switch {
		case err != nil:
			p.enqueue(l, packRetry)
		case more:
			unfinished.Store(true)
			p.enqueue(l, 0)
			l.head.settled.Store(int64(j.to))
		case j.to < l.Next() && l.Start() < l.Next():
			p.enqueue(l, packing.Delay(0, true))
		}
		return err
	})
	return len(due) == packLogs || unfinished.Load(), err
}

// drain empties the shared segments that there are now, as far as space allows, and deletes them.
func (p *packer) drain() error {
	var segments []segment.Info
	if err := p.queue.checkpoint(func() { segments = p.dir.shared.Roll() }); err != nil || len(segments) == 0 {
		return err
	}
	through := p.space.backlog(p.dir.shared).Through(segments)
	logs := slices.DeleteFunc(p.logs.sortedLogs(), func(l *Log) bool { return l.head.shared.Load() < segments[0].ID })
	err := inParallel(logs, drainWorkers, func(l *Log) error {
		j := newPackJob(l)
		j.evict = func(id uint32) bool { return logindex.Shared(id) && id <= through }
		j.to = l.Next()
		_, err := p.pack(j, -1)
		return err
	})
	if err != nil {
		return err
	}
	p.tender.one.Lock() // a backup links the segments under it
	defer p.tender.one.Unlock()
	return p.dir.shared.Release(through)
}

// pack takes at most so many steps of j; -1 is no limit.
func (p *packer) pack(j *packJob, steps int) (more bool, err error) {
	l := j.log
	l.head.weight.Store(0)
	for more = true; more && err == nil && steps != 0; steps-- {
		if isClosed(p.quit) {
			return false, ErrClosed
		}
		more, err = p.step(j)
	}
	p.packed.Add(int64(j.packed))
	if l.removed() {
		p.tender.forget(l.gid) // again: the step may have written after the first time
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("log %s: %w", l.name, err)
	}
	p.grew(l, j.left)
	return more, nil
}

func (p *packer) step(j *packJob) (more bool, err error) {
	l := j.log
	l.editor.mu.Lock()
	defer l.editor.mu.Unlock()
	if err := l.stillDamaged(); err != nil || l.removed() {
		return false, err
	}
	edit := l.beginEdit()
	more, err = j.step(p.room())
	if errors.Is(err, errStaleEdit) || err != nil && edit.stale() {
		return true, nil
	}
	if d, ok := errors.AsType[*ErrDamaged](err); ok {
		l.head.damaged = &d.Doubts[0]
		err = cmp.Or(l.stillDamaged(), err)
	}
	return more, err
}

// stillDamaged reads the batch that stopped packing as any reader would, which reports damage.
func (l *Log) stillDamaged() error {
	if d := l.head.damaged; d != nil {
		b, err := l.ReadBatches(max(d.First, l.Start()), d.Next, 1, nil)
		if record.PutBuffer(b); isDamage(err) {
			return err
		}
		l.head.damaged = nil
	}
	return nil
}

func (p *packer) room() bool {
	return packing.Room(p.space.spare(), p.tender.purger.count())
}

// inParallel calls fn for every log on at most so many goroutines, and returns the first error.
func inParallel(logs []*Log, workers int, fn func(*Log) error) error {
	errs := make([]error, len(logs))
	var next atomic.Int64
	var wg task.Group
	for range min(workers, len(logs)) {
		wg.Start(func() {
			for i := int(next.Add(1)) - 1; i < len(logs); i = int(next.Add(1)) - 1 {
				errs[i] = fn(logs[i])
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}
