package packer

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// An eviction must keep up with the producers, and mostly waits for fsyncs. More workers gain little,
// and their writes delay the fsync of every acknowledgement.
const evictWorkers = 12

// Evictor empties the shared segments by packing their batches into the segments of their logs.
// It runs beside the packer's other work, because writers are paced by its progress.
type Evictor struct {
	packer *Packer
	shared *sharedlog.Log
	// written wakes it when there are segments again, and behind when writers are paced.
	written, behind chan struct{}

	one     sync.Mutex // held during an eviction
	evicted uint32     // segments up to this one hold only damaged batches
}

func newEvictor(p *Packer) *Evictor {
	return &Evictor{packer: p, shared: p.Dir.Shared, written: make(chan struct{}, 1), behind: make(chan struct{}, 1)}
}

// Backlog is what waits in the shared segments.
func (d *Evictor) Backlog() sharedlog.Backlog {
	return d.shared.Progress.Backlog(time.Now(), d.shared.Segments.Bytes(), d.packer.Space.Spare())
}

// Written says that a shared segment was written.
func (d *Evictor) Written() { task.Notify(d.written) }

// Hurry says that writers are paced.
func (d *Evictor) Hurry() { task.Notify(d.behind) }

func (d *Evictor) run() {
	for last := time.Now(); ; {
		empty := d.shared.Segments.Last() == 0
		if !d.wait(empty) {
			return
		}
		if empty {
			last = time.Now()
		} else if d.Backlog().Due(time.Since(last)) {
			last = time.Now()
			d.packer.warn(d.Evict())
		}
	}
}

// wait returns when it is time for another look, or false when the store stops.
func (d *Evictor) wait(empty bool) bool {
	wake, tick := d.behind, time.After(packTick)
	if empty {
		wake, tick = d.written, nil
	}
	select {
	case <-d.packer.ctx.Done():
		return false
	case <-wake:
	case <-tick:
	}
	return true
}

// Evict moves the live batches out of the shared segments that there are now, as far as space allows.
// It then deletes those that nothing needs, whatever has failed.
func (d *Evictor) Evict() (err error) {
	d.one.Lock()
	defer d.one.Unlock()
	var segments []segment.Info
	err = d.packer.Queue.Checkpoint(func() {
		if segments = d.shared.Roll(); len(segments) > 0 {
			d.shared.Progress.Begin(time.Now())
		}
	})
	if err != nil || len(segments) == 0 {
		return err
	}
	newest, through := segments[len(segments)-1].ID, d.Backlog().Through(segments, d.evicted)
	defer func() {
		if err != nil { // trying the rest at once would fail too
			through = newest
		}
		d.end(through, newest)
	}()
	logs := slices.DeleteFunc(d.packer.Logs(), func(l *Log) bool { return l.shared.Load() < segments[0].ID })
	needed := neededSegments{ids: map[uint32]bool{}}
	failed := task.All(logs, evictWorkers, func(l *Log) error {
		err := d.evictLog(l, through)
		if errors.Is(err, health.ErrClosed) {
			needed.unknown()
			return err
		}
		return cmp.Or(err, needed.addOf(l))
	})
	if failed == nil {
		d.evicted = through
	}
	return cmp.Or(d.shared.Release(slices.DeleteFunc(segments, needed.has)), failed)
}

// evictLog packs l, and with that moves its batches out of the shared segments up to through.
func (d *Evictor) evictLog(l *Log, through uint32) error {
	if l.index.IsRaft() && !l.unshared.Load() {
		d.packer.dequeue(l) // what is left or comes later schedules it again
	}
	j := newPackJob(l)
	j.to, j.evict = l.index.Next(), func(id uint32) bool { return logindex.Shared(id) && id <= through }
	j.moved = func(weight int64) { d.shared.Progress.Step(time.Now(), weight) }
	_, err := d.packer.pack(j, -1)
	if err != nil {
		l.unshared.Store(true)
		d.packer.enqueue(l, packRetry)
	}
	return err
}

// end counts what is left of the segments up to newest. Those up to tried are pinned.
func (d *Evictor) end(tried, newest uint32) {
	var left, pinned int64
	for _, s := range d.shared.Segments.Segments() {
		if s.ID <= tried {
			pinned += s.Bytes
		} else if s.ID <= newest {
			left += s.Bytes
		}
	}
	d.shared.Progress.End(left, pinned)
}

// neededSegments collects the shared segments that an eviction must keep. It is safe for concurrent use.
type neededSegments struct {
	mu  sync.Mutex
	ids map[uint32]bool
	all bool // some log's needs are unknown
}

func (n *neededSegments) addOf(l *Log) error {
	ids := map[uint32]bool{}
	err := l.headNeeds(ids)
	n.mu.Lock()
	defer n.mu.Unlock()
	maps.Copy(n.ids, ids)
	n.all = n.all || err != nil
	return err
}

func (n *neededSegments) unknown() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.all = true
}

func (n *neededSegments) has(s segment.Info) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.all || n.ids[s.ID]
}

// headNeeds adds the shared segments in which l has live batches.
func (l *Log) headNeeds(segments map[uint32]bool) error {
	l.index.Editor.Lock()
	defer l.index.Editor.Unlock()
	for {
		edit := l.index.BeginEdit()
		live, cursor, err := l.packedTo()
		if err == nil {
			err = l.index.ScanValues(cursor, func(x layout.IndexValue, _ record.Offset) error {
				for _, e := range x.Extents {
					if logindex.Shared(e.Segment) && e.Last >= live {
						segments[e.Segment] = true
					}
				}
				return nil
			})
		}
		if l.index.Removed() {
			return nil
		}
		if !edit.Disturbed() {
			return err
		}
	}
}
