package persistence

import (
	"bytes"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/sharedlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// appendQueue is one log's place in the writeQueue. The invariants:
//
//   - Parts leave it in the order of Submit: after the fsync that they need, or when an interval log
//     acknowledges them.
//   - At most one sync worker has the log, and only that one appends to its own segments.
//   - Once the store is open, handed is what the log's Next will be after the writes in flight.
type appendQueue struct {
	// writeQueue.mu guards the fields up to leaving.

	flush Policy
	// state has the key prefixes of the log's state. Under an interval policy, changes of such keys
	// keep the order of the appends, so that a crash cannot keep a cursor and lose its records.
	state [][]byte
	// handed is the offset at which the next append begins. Only a truncation or reset lowers it.
	handed record.Offset
	// begun is set by the first append since the store was opened.
	begun bool

	// first and last are the list of parts that the committer does not have yet, in the order of Submit.
	first, last *part
	// todo is the first part in that list that needs a worker and has none, or nil.
	todo *part
	// working is set while the log is queued or running in a syncPool.
	working bool

	// strict counts the reasons to acknowledge only after the commit: strict writes in flight,
	// a change of policy, a snapshot. While it is above zero, new writes are not acknowledged early.
	strict int
	// late counts the parts of an interval log that the committer has yet to acknowledge.
	// A worker waits for zero before it acknowledges later parts, which keeps the order.
	late int
	// armed and armedSoon are set while a timer runs that will set flushDue: that of the
	// interval, and that of indexFsyncedAfter.
	armed, armedSoon bool
	// syncing is nil unless an interval fsync runs beside the writes, and is closed when that ends.
	// Only one runs at a time, so bundles reach the committer in order.
	syncing chan struct{}
	// flushDue asks the next worker to fsync an interval log.
	flushDue bool
	// flushed are answered when Badger has what that fsync covers.
	flushed []chan error

	paced pacedLog
	// usualInFlight is a moving average of inFlight, sampled as small Raft entries arrive.
	usualInFlight int64
	// leaving is set while the log has left its interval policy but is still in
	// writeQueue.intervalLogs, so that its state stays ordered with its queued appends.
	leaving bool

	// readyNext is the next log in the queue of a syncPool, whose mu guards it.
	readyNext *Log
	// stored is the log start that Badger has, or is about to have. It belongs to the committer.
	stored record.Offset
	// inFlight is the payload bytes that were accepted and are not yet answered.
	inFlight atomic.Int64
}

// sampleInFlight updates usualInFlight. Samples are capped, so that one stall does not count as a stream.
func (a *appendQueue) sampleInFlight() {
	a.usualInFlight += (min(a.inFlight.Load(), 4*sharedlog.DeepBytes) - a.usualInFlight) / 16
}

// part is a write's place in the queue of one log. A write has one part for each log whose order it
// keeps, and goes to the committer when all of them are synced and first in their queues.
type part struct {
	w    *Write
	log  *Log
	next *part // of the same log, in the order of Submit
	// synced is set when the part waits for no fsync.
	synced bool
	// strict and late are set while the part counts in the appendQueue field of the same name.
	strict, late bool
	// counted is set once release has subtracted the part from Write.wait, which must happen only once.
	counted bool
	// pos is the position after the part's frames in the log's segment.
	pos segment.Position
}

// enqueue puts w into the order of its logs, or straight before the committer
// when nothing is ahead of it.
func (q *writeQueue) enqueue(w *Write) {
	q.joinLogs(w)
	// A write that needs no fsync still queues behind earlier writes of its logs. Otherwise
	// Badger could get its offsets first, and a crash would leave a hole in the log.
	ahead := w.segs && w.err == nil
	for i := range w.parts {
		l := w.parts[i].log
		ahead = ahead || l.appends.first != nil || l.appends.flush.IsInterval()
	}
	if !ahead {
		w.parts = w.parts[:0]
		q.commit(item{w: w})
		return
	}
	w.wait = len(w.parts)
	for i := range w.parts {
		p := &w.parts[i]
		l := p.log
		if l.appends.last == nil {
			l.appends.first = p
		} else {
			l.appends.last.next = p
		}
		l.appends.last = p
		if l.appends.flush.IsInterval() {
			if p.strict = w.strict(); p.strict {
				l.appends.strict++
			}
		} else if !w.segs || w.err != nil {
			p.synced = true
		}
		if p.synced {
			q.release(l)
			continue
		}
		if l.appends.todo == nil {
			l.appends.todo = p
		}
		q.schedule(l)
	}
}

// joinLogs lists the logs whose order w keeps: those it appends to, and interval
// logs that it trims or whose state it changes.
func (q *writeQueue) joinLogs(w *Write) {
	join := func(l *Log) {
		for i := range w.parts {
			if w.parts[i].log == l {
				return
			}
		}
		w.parts = append(w.parts, part{w: w, log: l})
	}
	for i := range w.Appends {
		join(w.Appends[i].Log)
	}
	if w.behind != nil {
		join(w.behind)
		w.segs = true
	}
	if len(q.intervalLogs.all) == 0 {
		return
	}
	for _, t := range w.Trims {
		if t.Log.appends.flush.IsInterval() {
			join(t.Log)
		}
	}
	q.intervalLogs.owners(w, join)
	w.segs = len(w.parts) > 0 && (w.segs || len(w.Appends) == 0)
}

// ownsAny says whether w changes state of the log.
func (a *appendQueue) ownsAny(w *Write) bool {
	for _, prefix := range a.state {
		for i := range w.Sets {
			if bytes.HasPrefix(w.Sets[i].Key, prefix) {
				return true
			}
		}
		for _, k := range w.Deletes {
			if bytes.HasPrefix(k, prefix) {
				return true
			}
		}
	}
	return false
}

// release hands every write to the committer that is the first, and synced,
// in all of its logs.
func (q *writeQueue) release(l *Log) {
	for p := l.appends.first; p != nil && p.synced; p = l.appends.first {
		if !p.counted {
			p.counted = true
			p.w.wait--
		}
		w := p.w
		// The write is atomic: it holds up this log until its other logs are ready too.
		if w.wait > 0 {
			return
		}
		for i := range w.parts {
			q.pop(w.parts[i].log)
		}
		q.commit(item{w: w})
		for i := range w.parts {
			// Synced writes behind w in its other logs have no worker left that would release them.
			if other := w.parts[i].log; other != l {
				q.release(other)
			}
		}
	}
}

func (q *writeQueue) pop(l *Log) {
	l.appends.first = l.appends.first.next
	if l.appends.first == nil {
		l.appends.last = nil
		q.settle(l)
	}
}

// endInFlight subtracts the batches of w from the bytes in flight of their logs.
func (q *writeQueue) endInFlight(w *Write) {
	if w.err != nil {
		return // a refused write was never added
	}
	for i := range w.Appends {
		a := &w.Appends[i]
		if n := int64(len(a.Payload)); n > 0 && a.Log.appends.inFlight.Add(-n) == 0 {
			q.writing.Add(-1)
		}
	}
}
