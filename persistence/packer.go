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

// head is what a log keeps for the packer.
type head struct {
	weight atomic.Int64  // about what waits for packing
	shared atomic.Uint32 // the newest shared segment that the log may refer to
	// settled is where the log ended when it was scheduled. A channel is packed no further.
	settled atomic.Int64
	// unshared keeps the log from sharing until it is packed. After a failure it would else pin every
	// shared segment. In a conversion its newest batches would be packed first, and keep retention
	// from freeing the files after theirs.
	unshared atomic.Bool
	// damaged are the batches that packing leaves where they are, under editor.mu.
	damaged []span
}

// packer packs logs in the background.
type packer struct {
	*logEnv
	logs  *catalogue
	quit  <-chan struct{}
	wake  chan struct{}
	loops sync.WaitGroup

	packed atomic.Int64 // batches since the start
	behind atomic.Bool  // the last pass left work that is due

	drainer *drainer

	mu       sync.Mutex // no other lock is taken under it
	schedule packing.Schedule[*Log]
	warned   time.Time
}

func newPacker(logs *catalogue, quit <-chan struct{}) *packer {
	p := &packer{
		logEnv: logs.logEnv, logs: logs, quit: quit, schedule: packing.Schedule[*Log]{},
		wake: make(chan struct{}, 1),
	}
	p.drainer = newDrainer(p)
	return p
}

// start looks at every log once, which is also how a store of an earlier format is converted.
func (p *packer) start() {
	if p.opt.Offline {
		return
	}
	converting := p.tender.purger.tableBytes() >= convertingBytes
	for _, l := range p.logs.sortedLogs() {
		if l.Next() > l.Start() {
			l.head.unshared.Store(converting)
			l.head.shared.Store(p.dir.shared.Segments.Last())
			p.enqueue(l, max(packing.StartDelay, packing.Delay(packing.RunWeight, l.channel())))
		}
	}
	owner := task.Logged(p.opt.Log, "packing")
	p.dir.shared.Progress.Wrote(p.dir.shared.Segments.Bytes())
	p.loops.Go(func() { task.Retry(p.quit, owner, p.run) })
	p.loops.Go(func() { task.Retry(p.quit, owner, p.drainer.run) })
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
	notify(p.wake)
}

// notify wakes the goroutine that waits on c, which has room for one.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// dequeue takes l off the schedule.
func (p *packer) dequeue(l *Log) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.schedule, l)
}

// waiting is the number of logs that are scheduled.
func (p *packer) waiting() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.schedule)
}

func (p *packer) run() {
	caughtUp, rest := time.Now(), packTick
	for sleep(p.quit, rest) {
		began := time.Now()
		behind, err := p.pass(began)
		p.warn(err)
		p.behind.Store(behind)
		if rest = min(packTick, time.Since(began)); !behind {
			caughtUp, rest = time.Now(), packTick
		} else if time.Since(caughtUp) >= packReport {
			caughtUp = time.Now()
			p.opt.Log.Info("packing small batches into runs", "batches_packed", p.packed.Load(), "logs_waiting", p.waiting())
		}
		if p.waiting() == 0 {
			select {
			case <-p.quit:
			case <-p.wake:
			}
			caughtUp = time.Now()
		}
	}
}

// warn logs a failure, at most once a minute.
func (p *packer) warn(err error) {
	if err == nil || errors.Is(err, ErrClosed) {
		return
	}
	p.mu.Lock()
	due := time.Since(p.warned) >= time.Minute
	if due {
		p.warned = time.Now()
	}
	p.mu.Unlock()
	if due {
		p.opt.Log.Warn("cannot pack small batches, which stay where they are; retrying", "err", err)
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
		case j.left < packing.MinWeight:
			l.head.unshared.Store(false)
		}
		return err
	})
	return len(due) == packLogs || unfinished.Load(), err
}

// pack takes at most so many steps of j; -1 is no limit.
func (p *packer) pack(j *packJob, steps int) (more bool, err error) {
	l := j.log
	l.head.weight.Store(0)
	l.editor.mu.Lock()
	l.head.damaged = slices.DeleteFunc(l.head.damaged, l.readable)
	l.editor.mu.Unlock()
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
	if l.removed() {
		return false, nil
	}
	if len(l.head.damaged) >= damagedMax {
		return false, fmt.Errorf("%d or more batches are damaged; stop the node and run sluice check", damagedMax)
	}
	edit := l.beginEdit()
	more, err = j.step(p.room())
	if errors.Is(err, errStaleEdit) || err != nil && edit.disturbed() {
		return true, nil
	}
	if d, ok := errors.AsType[*ErrDamaged](err); ok {
		if at := (span{d.Doubts[0].First, d.Doubts[0].Next}); !slices.Contains(l.head.damaged, at) && !l.readable(at) {
			p.opt.Log.Warn("a damaged batch is not packed until it is repaired", "err", err)
			l.head.damaged = append(l.head.damaged, at)
			return true, nil
		}
	}
	return more, err
}

// readable reads the first batch of s as any reader would, which reports damage.
func (l *Log) readable(s span) bool {
	b, err := l.ReadBatches(max(s.first, l.Start()), s.next, 1, nil)
	record.PutBuffer(b)
	return !isDamage(err)
}

func (p *packer) room() bool {
	return packing.Room(p.space.spare(), p.tender.purger.count())
}

// inParallel calls fn for every log on at most so many goroutines, and returns the first error.
func inParallel[L any](logs []L, workers int, fn func(L) error) error {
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
