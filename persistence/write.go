package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Write is what becomes durable together: all of it or nothing.
//
// Writes with appends are ordered per log. Writes without are ordered among
// themselves, but may overtake appends that wait for their sync; a key is
// therefore set by one kind only. (Under a lazy policy the state of a log is
// ordered with its appends.) A Write may be used again once Done was called.
type Write struct {
	Appends []Append
	Trims   []Trim
	Sets    []KV
	Deletes [][]byte
	// Done is called once, in the order of Submit for the writes of a log. It
	// must not block. Nothing of the write is touched after it was called.
	Done func(err error)
	// Each: the appends need not survive together. After a stop some may be
	// there without those behind them. All are of one log.
	Each bool
	// Admitted: Admit was asked, so that the write is not refused for want of
	// space.
	Admitted bool
	// Strict: the write is on disk before it is acknowledged, under every policy.
	Strict bool
	// Direct: its batches may pass the page cache by, if they are synced before they are
	// acknowledged and nobody has read their log lately. The first reader waits for the disk then.
	Direct bool

	parts []part // one per log whose order the write keeps
	wait  int    // parts that are not yet the first of their log, or not synced
	err   error  // why the write was refused
	size  int    // bytes it takes of a transaction
	segs  bool   // payloads go into segments
	hard  bool   // it sets a hard state: that is on disk before it is answered for
	// cutting: it holds the readers of its log back.
	cutting bool
	behind  *Log   // the write waits for those of this log
	roll    bool   // the active segment of behind is sealed first
	after   *Log   // what this log has acknowledged is committed first
	edit    edit   // the write is refused if that is stale
	replay  bool   // see replayable
	early   bool   // it is durable, and Badger gets it from a bundle
	id      uint64 // its place in the order of all writes
	// maintenance: it depends on no write that is still on its way, and no client waits for it.
	maintenance bool
}

// Append adds a batch to the end of a log.
type Append struct {
	Log   *Log
	Base  record.Offset // set by Submit: of the first record; but see Cut
	Count int           // records, and Skip; 0 is allowed with an Index: an entry without records
	// Skip is how many offsets, from Base on, belong to no batch: compaction has
	// dropped those that had them. They fall to this entry; its batch begins behind.
	Skip    int
	Payload []byte // a RecordBatch v2; its base offset is stamped by Submit; untouched until Done
	MaxTime int64  // ms since the epoch
	// Summed: whoever appends has checked, or made, the checksum of the batch;
	// that of its frame is made of it.
	Summed bool

	// Index, Term and Type are of the raft entry that the append is; an Index of
	// 0 is no raft entry. They ascend by one in a log, but see TypeAfterGap.
	Index, Term uint64
	Type        uint8
	// Cut: the entries of the log from Index on have lost, and this one takes
	// their place: they are deleted in the transaction that brings it. Base is
	// where the first of them began. Only the first append of a write may cut.
	Cut bool
	// Anew: no entry, but where a raft log begins anew. Whatever is in it goes;
	// the next entry is the one behind Index, which is of Term, and the next batch
	// begins at Base. A Trim of the same write says where the log starts for its
	// readers, which may be inside of that batch. Only the first append of a write
	// may be one; it is acknowledged after its transaction under every policy.
	Anew bool

	at segment.Place
}

// Trim gives back the batches that lie wholly below To.
type Trim struct {
	Log *Log
	To  record.Offset
}

// KV is a key and its value.
type KV struct{ Key, Value []byte }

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

var (
	// ErrClosed answers writes to a store that was closed.
	ErrClosed = errors.New("the store is closed")
	// ErrTooLarge answers a write that no transaction can hold.
	ErrTooLarge = errors.New("the write is too large")
	// ErrDeleted answers writes to a log that was deleted.
	ErrDeleted = errors.New("the log was deleted")
)

const payloadMax = 256 << 20

// Submit implements Store.Submit.
func (q *writeQueue) Submit(w *Write) {
	q.mu.Lock()
	w.reset()
	q.writes++
	w.id, w.err = q.writes, q.check(w)
	if q.health.closed.Load() {
		q.mu.Unlock()
		w.Done(w.err)
		return
	}
	if w.err == nil {
		q.place(w)
	} else {
		q.pacer.releaseBefore(w)
		q.enqueue(w)
	}
	q.dispatch()
}

// Try implements Store.Try.
func (q *writeQueue) Try(w *Write) error {
	q.mu.Lock()
	defer q.dispatch()
	w.reset()
	q.writes++
	w.id = q.writes
	if w.err = q.check(w); w.err != nil {
		return w.err
	}
	q.place(w)
	return nil
}

func (w *Write) reset() {
	w.parts, w.wait, w.size = w.parts[:0], 0, 0
	w.segs, w.hard, w.early = false, false, false
}

// place gives the batches of w their offsets and w its place in the order.
func (q *writeQueue) place(w *Write) {
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Cut || a.Anew {
			a.Log.handed = a.Base
		}
		a.Base, a.at, a.Log.begun = a.Log.handed, segment.Place{}, true
		a.Log.handed += record.Offset(a.Count)
		if n := int64(len(a.Payload)); n > 0 && a.Log.flight.Add(n) == n {
			q.writing.Add(1)
		}
		// A leader has stamped its batches, and may be sending them by now.
		if first := uint64(a.Base) + uint64(a.Skip); a.Count > 0 && binary.BigEndian.Uint64(a.Payload) != first {
			binary.BigEndian.PutUint64(a.Payload, first)
		}
		if int64(a.Log.handed) > q.high.Load() {
			q.high.Store(int64(a.Log.handed))
		}
	}
	if !q.pacer.delay(w) {
		q.pacer.releaseBefore(w)
		q.enqueue(w)
	}
}

// check says why w cannot be taken, and measures it.
func (q *writeQueue) check(w *Write) error {
	if err := q.health.refusal(); err != nil {
		return err
	}
	inline, same := 0, 0 // same: of the log of the append before
	for i := range w.Appends {
		a := &w.Appends[i]
		switch {
		case a.Log.deleted:
			return fmt.Errorf("append to %s: %w", a.Log.name, ErrDeleted)
		case a.Count < 0 || a.Count == 0 && a.Index == 0 || a.Count > 0 && len(a.Payload) < 8 || a.Skip < 0 || a.Skip > 0 && a.Skip >= a.Count:
			return fmt.Errorf("append to %s: a batch of %d records in %d bytes", a.Log.name, a.Count, len(a.Payload))
		case len(a.Payload) > payloadMax:
			return fmt.Errorf("append of %d bytes to %s: %w: at most %d", len(a.Payload), a.Log.name, ErrTooLarge, payloadMax)
		}
		if i > 0 && w.Appends[i-1].Log != a.Log {
			same = 0
		}
		w.segs = w.segs || len(a.Payload) > q.opt.Threshold || a.Log.flush.lazy() || q.busy(a.Log, same) || a.overtaken()
		w.segs = w.segs || a.Count > 0 && q.crowded()
		same += len(a.Payload)
		w.size += entryBytes
		inline += len(a.Payload)
		if a.Type&TypeAfterGap != 0 {
			if err := a.Log.dir.upgradeFormat(packedFormat); err != nil {
				return err
			}
		}
		if a.Cut || a.Anew {
			if err := q.checkCut(a, i); err != nil {
				return err
			}
			w.size += q.committer.cutKeys * changeBytes
		}
	}
	for _, t := range w.Trims {
		if t.Log.deleted {
			return fmt.Errorf("trim of %s: %w", t.Log.name, ErrDeleted)
		}
		w.size += changeBytes
	}
	for _, kv := range w.Sets {
		if len(kv.Key) == 0 || len(kv.Key) > 32<<10 || len(kv.Value) >= valueMax-1024 {
			return fmt.Errorf("set of a key of %d bytes to %d bytes: %w", len(kv.Key), len(kv.Value), ErrTooLarge)
		}
		w.hard = w.hard || kv.Key[0] == spaceLog && len(kv.Key) == 6 && kv.Key[5] == KeyHardState
		w.size += len(kv.Key) + len(kv.Value) + changeBytes
	}
	for _, k := range w.Deletes {
		if len(k) == 0 || len(k) > 32<<10 {
			return fmt.Errorf("delete of a key of %d bytes: %w", len(k), ErrTooLarge)
		}
		w.size += len(k) + changeBytes
	}
	if w.replay = w.replayable(); w.segs && !q.crowded() && q.prefersShared(w, inline) {
		w.segs = false
	}
	if !w.segs && w.size+inline > txnBytes {
		w.segs = len(w.Appends) > 0
	}
	if !w.segs {
		w.size += inline
	}
	if n := len(w.Appends) + len(w.Trims) + len(w.Sets) + len(w.Deletes); w.size > txnBytes || n > txnKeys/2 {
		return fmt.Errorf("%d changes of %d bytes: %w", n, w.size, ErrTooLarge)
	}
	if !q.health.live.Load() {
		return nil // what a start brings in order gives space back, or makes it known
	}
	return q.space.check(w)
}

// overtaken says that what comes behind a must not reach the disk before it. A
// replay sees a gap where entries are missing, but not that the one before the gap
// should have lost: entries behind a cut would go on from what it was to take away.
func (a *Append) overtaken() bool {
	return a.Cut || a.Anew && (a.Log.begun || a.Log.lastEntry().Index > 0)
}

// busy says that so much of l is on its way that one write and one sync of its
// segment will take many batches together: that costs less than to carry their
// bytes through Badger, which writes them three times and holds them in memory.
// more bytes come with the write itself.
func (q *writeQueue) busy(l *Log, more int) bool {
	return l.flight.Load()+int64(more) > int64(2*q.opt.Threshold)
}

// enqueue puts w into the order of its logs, or straight before the committer
// when nothing is ahead of it.
func (q *writeQueue) enqueue(w *Write) {
	q.joinLogs(w)
	ahead := w.segs && w.err == nil
	for i := range w.parts {
		l := w.parts[i].log
		ahead = ahead || l.first != nil || l.flush.lazy()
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
		if l.last == nil {
			l.first = p
		} else {
			l.last.next = p
		}
		l.last = p
		if l.flush.lazy() {
			p.strict = w.strict()
			l.strict += btoi(p.strict)
		} else if !w.segs || w.err != nil {
			p.synced = true
		}
		if p.synced {
			q.release(l)
			continue
		}
		if l.todo == nil {
			l.todo = p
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
	if len(q.lazies.all) == 0 {
		return
	}
	for _, t := range w.Trims {
		if t.Log.flush.lazy() {
			join(t.Log)
		}
	}
	q.lazies.owners(w, join)
	w.segs = len(w.parts) > 0 && (w.segs || len(w.Appends) == 0)
}

// ownsAny says whether w changes state of l.
func (l *Log) ownsAny(w *Write) bool {
	for _, prefix := range l.state {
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
	for p := l.first; p != nil && p.synced; p = l.first {
		if !p.counted {
			p.counted = true
			p.w.wait--
		}
		w := p.w
		if w.wait > 0 {
			return
		}
		for i := range w.parts {
			w.parts[i].log.pop()
		}
		q.commit(item{w: w})
		for i := range w.parts {
			if other := w.parts[i].log; other != l {
				q.release(other)
			}
		}
	}
}

func (l *Log) pop() {
	l.first = l.first.next
	if l.first == nil {
		l.last = nil
		l.queue.settle(l)
	}
}

// landed notes that the batches of w are not on their way any more.
func (w *Write) landed() {
	if w.err != nil {
		return // it was never on its way
	}
	for i := range w.Appends {
		a := &w.Appends[i]
		if n := int64(len(a.Payload)); n > 0 && a.Log.flight.Add(-n) == 0 {
			a.Log.queue.writing.Add(-1)
		}
	}
}

// strict says that w is acknowledged after its commit under every policy.
func (w *Write) strict() bool { return w.Strict || len(w.parts) > 1 || w.hard || w.anew() }

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
