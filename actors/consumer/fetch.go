package consumer

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// Want is one partition that a fetch is to read.
type Want struct {
	Ref partition.Ref
	// Err is why the partition cannot be read. It is answered at once.
	Err error
	// From is the first offset that is wanted. Batches come whole, so records
	// below it may come too.
	From     record.Offset
	MaxBytes int
	// CurrentEpoch is the leader epoch that the reader knows, or -1.
	CurrentEpoch int32
	// LastEpoch is the leader epoch of the last record that the reader has, or
	// -1: where the log has gone another way since, it is told so.
	LastEpoch int32
	// Anywhere reads a replica that follows as well: what it knows to be committed.
	Anywhere bool
	// Elsewhere says that the reader is sent to another replica, at once and
	// without records.
	Elsewhere bool
}

// Options say when a fetch is over.
type Options struct {
	// MinBytes of records are waited for, at most for Wait. An error in any
	// partition is not waited with.
	MinBytes int
	Wait     time.Duration
	MaxBytes int
	// Committed leaves out what is not decided yet: records from the first open
	// transaction on. Those of aborted ones come with a list of them.
	Committed bool
}

// limit is where readers have to stop.
func (o *Options) limit(r partition.Ref) record.Offset {
	if o.Committed {
		return r.LastStable()
	}
	return r.HighWatermark()
}

// end is where the read that gave r had to stop.
func (o *Options) end(r *Result) record.Offset {
	if o.Committed {
		return r.LastStable
	}
	return r.HighWatermark
}

// Fetch waits until there is something to read. Until it is ready it belongs to
// an owner, normally a consumer actor, that applies its events one at a time.
type Fetch struct {
	wants   []Want
	o       Options
	ready   func(*Fetch)
	watcher partition.Watcher
	// What Read has read: the buffers that are full, and the one that is filled.
	full   [][]byte
	buffer []byte
	found  bool // there were records already
	// files is what Read has left in segment files; nil: it copies everything.
	files *persistence.FileBatches
	// copyMax bounds what Read copies; 0: only MaxBytes does.
	copyMax int
	// helpers hold what Read has read on other goroutines.
	helpers []*Fetch

	post  func(event) // to the owner, from any goroutine
	woken atomic.Bool // a changed event is on its way, or none is wanted any more

	timer    *time.Timer
	watching bool // there may be watchers on the partitions
	over     bool
	// Where more than one byte is waited for, the records are read to know how
	// many there are.
	trying, again bool
}

// start reports true if there is no need to wait.
func (f *Fetch) start() bool {
	f.o.MinBytes = min(f.o.MinBytes, f.o.MaxBytes)
	for i := range f.wants {
		// Even a client that does not want to wait expects the records that exist.
		if w := &f.wants[i]; w.Err == nil && !w.Elsewhere && !w.Ref.Prefetch(w.From) {
			f.o.Wait, f.o.MinBytes = max(f.o.Wait, w.Ref.TierWait(w.From)), max(f.o.MinBytes, 1)
		}
	}
	if f.o.Wait <= 0 || len(f.wants) == 0 || f.answerable() {
		f.over = true
		return true
	}
	f.timer = time.AfterFunc(f.o.Wait, f.Cancel)
	f.watcher.Wake, f.watching = f.notify, true
	for i := range f.wants {
		f.wants[i].Ref.Watch(&f.watcher)
	}
	// What came before the watchers were there woke nobody.
	f.wake()
	return false
}

// Cancel ends the waiting.
func (f *Fetch) Cancel() { f.post(expired{f}) }

// notify runs under the lock of a partition's watchers, and so may wake: it must
// neither watch nor unwatch.
func (f *Fetch) notify() {
	if f.woken.CompareAndSwap(false, true) {
		f.post(changed{f})
	}
}

func (e expired) apply() { e.fetch.finish() }

func (e changed) apply() {
	if f := e.fetch; !f.over {
		f.woken.Store(false)
		f.wake()
	}
}

func (e measured) apply() {
	if e.panicked != nil {
		panic(e.panicked)
	}
	f := e.fetch
	f.trying = false
	switch {
	case e.enough:
		f.finish()
	case f.again && !f.over:
		f.wake()
	}
}

// wake is called when something has changed in a partition.
func (f *Fetch) wake() {
	switch {
	case f.answerable():
		f.finish()
	case f.o.MinBytes <= 1 || !f.anyData():
	case f.trying:
		f.again = true
	default:
		f.trying, f.again = true, false
		f.try()
	}
}

// try reads what there is in a goroutine, and tells the owner if it is enough.
func (f *Fetch) try() {
	trial := &Fetch{wants: f.wants, o: f.o}
	task.Go(func(err error) { f.post(measured{fetch: f, panicked: err}) }, func() {
		f.post(measured{fetch: f, enough: trial.measure()})
	})
}

// measuring and measuredMax bound the memory of all measure calls of a process.
var measuring = make(chan struct{}, 4)

const measuredMax = 4 << 20

// measure says whether the partitions hold MinBytes. One that holds more than
// could be read counts as its MaxBytes: whole batches seldom fill them.
func (f *Fetch) measure() bool {
	measuring <- struct{}{}
	defer func() { <-measuring }()
	g := Fetch{wants: f.wants, o: f.o}
	g.Limit(min(max(f.o.MinBytes, bufferMax), measuredMax))
	defer g.Free()
	n := 0
	for i, r := range g.Read() {
		held := len(r.Records)
		if next := max(f.wants[i].From, lastOffset(r.Records)+1); next < f.o.end(&r) && (held > 0 || f.wants[i].Ref.Prefetch(next)) {
			held = max(held, f.wants[i].MaxBytes)
		}
		if n += held; r.Err != nil || n >= f.o.MinBytes {
			return true
		}
	}
	return false
}

// finish ends the waiting, once.
func (f *Fetch) finish() {
	if f.over {
		return
	}
	f.over = true
	f.woken.Store(true)
	if f.timer != nil {
		f.timer.Stop()
	}
	f.ready(f)
}

// unwatch takes the watcher off the partitions.
func (f *Fetch) unwatch() {
	if !f.watching {
		return
	}
	f.watching = false
	for i := range f.wants {
		f.wants[i].Ref.Unwatch(&f.watcher)
	}
}

// answerable says that waiting is over: there is an error to tell, or as much
// as is wanted without counting.
func (f *Fetch) answerable() bool {
	for i := range f.wants {
		w := &f.wants[i]
		if w.Err != nil || w.Elsewhere {
			return true
		}
		if end := f.o.limit(w.Ref); w.From < end && f.o.MinBytes <= 1 && w.Ref.Prefetch(w.From) {
			return true
		}
		if d, err := w.check(); err != nil || d != nil {
			return true
		}
	}
	return f.o.MinBytes <= 0
}

func (f *Fetch) anyData() bool {
	for i := range f.wants {
		if w := &f.wants[i]; w.From < f.o.limit(w.Ref) && w.Ref.Prefetch(w.From) {
			return true
		}
	}
	return false
}

// check says why w cannot be read now: because of an error, or because the
// reader has other records than this log.
func (w *Want) check() (*Diverging, error) {
	if w.Err != nil {
		return nil, w.Err
	}
	if err := w.Ref.CheckEpoch(w.CurrentEpoch); err != nil {
		if w.Anywhere && errors.Is(err, partition.ErrNotLeader) {
			return nil, w.following()
		}
		return nil, err
	}
	if d, err := w.diverging(); d != nil || err != nil {
		return d, err
	}
	if w.From < w.Ref.LogStart() || w.From > w.Ref.LogEnd() {
		return nil, partition.ErrOffsetOutOfRange
	}
	return nil, nil
}

// ErrOffsetNotAvailable says that a replica which follows does not know yet
// whether there is a record at an offset.
var ErrOffsetNotAvailable = errors.New("offset is not yet available on this follower")

// following says why a replica that follows cannot be read now. The records that
// a reader has are committed, so no log goes another way.
func (w *Want) following() error {
	leader, _ := w.Ref.Leader()
	switch {
	case leader == 0, w.Ref.Status().Unclean: // it may be far behind, and who leads may not know it any more
		return fmt.Errorf("%s: %w", w.Ref.ID(), partition.ErrNotLeader)
	case w.From < w.Ref.LogStart() && w.Ref.Tier().Enabled() && w.Ref.Tier().Head().Empty(): // it may not have heard of the first upload
		return fmt.Errorf("%s: %w", w.Ref.ID(), partition.ErrNotLeader)
	case w.From < w.Ref.LogStart():
		return partition.ErrOffsetOutOfRange
	case w.From > w.Ref.LogEnd():
		return ErrOffsetNotAvailable
	}
	return nil
}
