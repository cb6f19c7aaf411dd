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
	// Under writeQueue.mu.
	flush         Policy
	state         [][]byte
	handed        record.Offset // where the next append begins
	begun         bool          // there was an append in this run
	first, last   *part         // in the order of Submit, not yet with the committer
	todo          *part         // the first that no worker has taken
	working       bool          // some worker has the log, or will
	strict        int           // writes that lazy acks must wait for
	late          int           // parts of an interval log that are acknowledged after their commit, and are not yet
	armed         bool          // an interval sync will be due
	armedSoon     bool          // one will be due after indexFsyncedAfter
	syncing       chan struct{} // closed when the interval fsync that runs beside the writes is over; nil: none runs
	flushDue      bool
	flushed       []chan error
	paced         pacedLog
	usualInFlight int64 // a moving average of flight, as small Raft entries arrive
	// leaving: it is lazy no more, but its state is still ordered with its appends.
	leaving bool

	readyNext *Log          // under syncPool.mu
	stored    record.Offset // the start that Badger has, or is about to; the committer's own
	inFlight  atomic.Int64  // the bytes handed over and not yet answered
}

// sampleInFlight updates usualInFlight. Samples are capped, so that one stall does not count as a stream.
func (a *appendQueue) sampleInFlight() {
	a.usualInFlight += (min(a.inFlight.Load(), 4*sharedlog.DeepBytes) - a.usualInFlight) / 16
}

// part is what a write has to do in one log. The parts of a log are a list in
// the order of Submit.
type part struct {
	w    *Write
	log  *Log
	next *part
	// synced: nothing of the part waits for a sync any more.
	synced bool
	strict bool // counted in its log
	late   bool // counted in its log
	// counted: the part has been the first of its log, and synced.
	counted bool
	pos     segment.Position // behind its frames
}

// enqueue puts w into the order of its logs, or straight before the committer
// when nothing is ahead of it.
func (q *writeQueue) enqueue(w *Write) {
	q.joinLogs(w)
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

// joinLogs lists the logs whose order w keeps: those it appends to, and lazy
// ones that it trims or whose state it changes.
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
		if w.wait > 0 {
			return
		}
		for i := range w.parts {
			q.pop(w.parts[i].log)
		}
		q.commit(item{w: w})
		for i := range w.parts {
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

// landed notes that the batches of w are not on their way any more.
func (q *writeQueue) endInFlight(w *Write) {
	if w.err != nil {
		return // it was never on its way
	}
	for i := range w.Appends {
		a := &w.Appends[i]
		if n := int64(len(a.Payload)); n > 0 && a.Log.appends.inFlight.Add(-n) == 0 {
			q.writing.Add(-1)
		}
	}
}
