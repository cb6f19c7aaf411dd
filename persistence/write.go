package persistence

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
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
	// Fsync: under a lazy policy too, the write's frames and all before them are fsynced before it is
	// acknowledged. Unlike Strict it does not also wait for Badger, since a start replays them.
	Fsync bool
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
	behind  *Log        // the write waits for those of this log
	roll    bool        // the active segment of behind is sealed first
	after   *Log        // what this log has acknowledged is committed first
	stale   func() bool // the write is refused if that holds at its commit
	replay  bool        // see replayable
	early   bool        // it is durable, and Badger gets it from a bundle
	id      uint64      // its place in the order of all writes
	// maintenance: it depends on no write that is still on its way, and no client waits for it.
	maintenance bool
	// internal: it is the store's own, and may change the state of an offline log.
	internal bool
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

// ErrTooLarge answers a write that no transaction can hold.
var ErrTooLarge = errors.New("the write is too large")

const payloadMax = 256 << 20

// Submit implements Store.Submit.
func (q *writeQueue) Submit(w *Write) {
	q.mu.Lock()
	w.reset()
	q.writes++
	w.id, w.err = q.writes, q.check(w)
	if q.health.Closed.Load() {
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
			a.Log.appends.handed = a.Base
		}
		a.Base, a.at, a.Log.appends.begun = a.Log.appends.handed, segment.Place{}, true
		a.Log.appends.handed += record.Offset(a.Count)
		if n := int64(len(a.Payload)); n > 0 && a.Log.appends.inFlight.Add(n) == n {
			q.writing.Add(1)
		}
		if a.Index > 0 && len(a.Payload) <= 2*q.opt.Threshold {
			a.Log.appends.sampleInFlight()
		}
		// A leader has stamped its batches, and may be sending them by now.
		if first := uint64(a.Base) + uint64(a.Skip); a.Count > 0 && binary.BigEndian.Uint64(a.Payload) != first {
			binary.BigEndian.PutUint64(a.Payload, first)
		}
		if int64(a.Log.appends.handed) > q.high.Load() {
			q.high.Store(int64(a.Log.appends.handed))
		}
	}
	if !q.pacer.delay(w) {
		q.pacer.releaseBefore(w)
		q.enqueue(w)
	}
}

// check says why w cannot be taken, and measures it.
func (q *writeQueue) check(w *Write) error {
	if err := cmp.Or(q.health.Refusal(), w.offline()); err != nil {
		return err
	}
	inline, same := 0, 0 // same: of the log of the append before
	for i := range w.Appends {
		a := &w.Appends[i]
		switch {
		case a.Log.index.IsDeleted():
			return fmt.Errorf("append to %s: %w", a.Log.index.Name, ErrDeleted)
		case a.Count < 0 || a.Count == 0 && a.Index == 0 || a.Count > 0 && len(a.Payload) < 8 || a.Skip < 0 || a.Skip > 0 && a.Skip >= a.Count:
			return fmt.Errorf("append to %s: a batch of %d records in %d bytes", a.Log.index.Name, a.Count, len(a.Payload))
		case len(a.Payload) > payloadMax:
			return fmt.Errorf("append of %d bytes to %s: %w: at most %d", len(a.Payload), a.Log.index.Name, ErrTooLarge, payloadMax)
		}
		if i > 0 && w.Appends[i-1].Log != a.Log {
			same = 0
		}
		w.segs = w.segs || len(a.Payload) > q.opt.Threshold || a.needsFrame(w) || q.busy(a.Log, same) || a.overtaken()
		w.segs = w.segs || a.Count > 0 && q.crowded()
		same += len(a.Payload)
		w.size += layout.EntryBytes
		inline += len(a.Payload)
		if a.Cut || a.Anew {
			if err := q.checkTruncation(a, i); err != nil {
				return err
			}
			w.size += q.committer.cutKeys * layout.ChangeBytes
		}
	}
	for _, t := range w.Trims {
		if t.Log.index.IsDeleted() {
			return fmt.Errorf("trim of %s: %w", t.Log.index.Name, ErrDeleted)
		}
		w.size += layout.ChangeBytes
	}
	for _, kv := range w.Sets {
		if len(kv.Key) == 0 || len(kv.Key) > 32<<10 || len(kv.Value) >= layout.ValueMax-1024 {
			return fmt.Errorf("set of a key of %d bytes to %d bytes: %w", len(kv.Key), len(kv.Value), ErrTooLarge)
		}
		w.hard = w.hard || kv.Key[0] == keys.SpaceLog && len(kv.Key) == 6 && kv.Key[5] == KeyHardState
		w.size += len(kv.Key) + len(kv.Value) + layout.ChangeBytes
	}
	for _, k := range w.Deletes {
		if len(k) == 0 || len(k) > 32<<10 {
			return fmt.Errorf("delete of a key of %d bytes: %w", len(k), ErrTooLarge)
		}
		w.size += len(k) + layout.ChangeBytes
	}
	if w.replay = w.replayable(); w.segs && !q.crowded() && q.prefersShared(w, inline) {
		w.segs = false
	}
	if !w.segs && w.size+inline > layout.TxnBytes {
		w.segs = len(w.Appends) > 0
	}
	if !w.segs {
		w.size += inline
	}
	if n := len(w.Appends) + len(w.Trims) + len(w.Sets) + len(w.Deletes); w.size > layout.TxnBytes || n > layout.TxnKeys/2 {
		return fmt.Errorf("%d changes of %d bytes: %w", n, w.size, ErrTooLarge)
	}
	if !q.health.Live.Load() {
		return nil // what a start brings in order gives space back, or makes it known
	}
	return q.admit(w.footprint())
}

// needsFrame says that the flush policy keeps a out of Badger. The batch of a strict Raft entry waits
// for a commit anyway, which all logs share; a frame would add an fsync of its own.
func (a *Append) needsFrame(w *Write) bool {
	return a.Log.appends.flush.IsInterval() && !(w.Strict && a.Index > 0 && a.Count > 0)
}

// overtaken says that what comes behind a must not reach the disk before it. A
// replay sees a gap where entries are missing, but not that the one before the gap
// should have lost: entries behind a cut would go on from what it was to take away.
func (a *Append) overtaken() bool {
	return a.Cut || a.Anew && (a.Log.appends.begun || a.Log.index.LastEntry().Index > 0)
}

// busy says that so much of l is on its way that one write and one sync of its
// segment will take many batches together: that costs less than to carry their
// bytes through Badger, which writes them three times and holds them in memory.
// more bytes come with the write itself. The usual amount counts too: clients send in
// bursts, whose first batches would else be written twice and hold up the rest.
func (q *writeQueue) busy(l *Log, more int) bool {
	return max(l.appends.inFlight.Load()+int64(more), l.appends.usualInFlight) > int64(2*q.opt.Threshold)
}

// strict says that w is acknowledged after its commit under every policy.
func (w *Write) strict() bool { return w.Strict || len(w.parts) > 1 || w.hard || w.resets() }

// appendMeta encodes the changes of state of w.
func (w *Write) appendMeta(b []byte) []byte {
	b = layout.AppendMeta(b, w.Sets, w.Deletes, len(w.Trims))
	for _, t := range w.Trims {
		b = layout.AppendTrim(b, t.Log.index.GID, t.To)
	}
	return b
}

func (a *Append) entry() Entry {
	return Entry{
		Base: a.Base, Last: a.Base + record.Offset(a.Count) - 1, Bytes: len(a.Payload), MaxTime: a.MaxTime,
		Index: a.Index, Term: a.Term, Type: a.Type, Cut: a.Cut, At: a.at,
	}
}

// frame is a, which is part of w, as a segment stores it.
func (a *Append) frame(w *Write) segment.Frame {
	return segment.Frame{
		Kind: segment.Batch, Base: a.Base, Count: uint32(a.Count), MaxTime: a.MaxTime, Payload: a.Payload, Summed: a.Summed,
		Write: w.id, Term: a.Term, Entry: a.Index, Type: a.Type, Cut: a.Cut,
	}
}

// footprint returns the priority of w, and the space that it needs. Records that were not admitted
// before have PriorityRecords; everything else is small or frees space, and has PriorityCritical.
func (w *Write) footprint() (p Priority, size int) {
	p = PriorityCritical
	for i := range w.Appends {
		if a := &w.Appends[i]; !w.Admitted && (a.Count > 0 || a.Index == 0) {
			size += len(a.Payload)
			p = PriorityRecords
		}
	}
	for _, kv := range w.Sets {
		size += len(kv.Value)
	}
	// A sweep may write more tombstones than fit. It stops while Badger can still
	// flush, unlinks its segments, and continues in the space that this frees.
	if len(w.Deletes) >= layout.MaintenanceKeys && len(w.Appends)+len(w.Trims) == 0 {
		return PriorityProgress, size + len(w.Deletes)*layout.ChangeBytes
	}
	return p, size
}
