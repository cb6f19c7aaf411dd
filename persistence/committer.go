package persistence

import (
	"encoding/binary"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// item is what waits for the committer: a write whose payloads are safe, a
// bundle of lazily acknowledged ones, or someone who waits for those.
type item struct {
	w       *Write
	b       *bundle
	flushed []chan error
}

func (it *item) size() int {
	switch {
	case it.w != nil && it.w.err == nil:
		return it.w.size
	case it.b != nil:
		n := it.b.bytes
		for _, other := range it.b.also {
			n += other.bytes
		}
		return n
	}
	return 0
}

// committer is the only one that writes to Badger: everything that waits, of
// all logs, goes into one transaction and one sync, then the next.
type committer struct {
	opt       *Options
	dir       *dataDir
	kv        *kvStore
	health    *health
	witness   *witness
	byGID     func(gid uint32) *Log
	committed func(bytes int)                  // told the size of each item after its commit
	finish    func(items []item, failed error) // acknowledges items, in order

	sequence atomic.Uint64 // of the last transaction
	seqs     sequences     // the goroutine's own
	// cutKeys is how many entries one transaction takes from the end of a log.
	cutKeys int
	done    chan struct{} // nil until start

	mu       sync.Mutex
	ready    sync.Cond
	queue    []item
	arrived  time.Time // of the last item
	stopping bool
}

func newCommitter(opt *Options, dir *dataDir, kv *kvStore, h *health, w *witness) *committer {
	c := &committer{opt: opt, dir: dir, kv: kv, health: h, witness: w, cutKeys: cutKeysNormal}
	c.ready.L = &c.mu
	return c
}

func (c *committer) start() {
	c.done = make(chan struct{})
	task.Go(stopNode, c.run)
}

// stop returns when everything queued is finished. It does nothing before start.
func (c *committer) stop() {
	if c.done == nil {
		return
	}
	c.mu.Lock()
	c.stopping = true
	c.ready.Broadcast()
	c.mu.Unlock()
	<-c.done
}

// add puts items behind all that waits.
func (c *committer) add(items []item) {
	c.mu.Lock()
	c.queue, c.arrived = append(c.queue, items...), time.Now()
	c.mu.Unlock()
	c.ready.Signal()
}

func (c *committer) run() {
	defer close(c.done)
	var work []item
	var delay commitDelay
	txn := &txn{c: c}
	for {
		c.mu.Lock()
		for len(c.queue) == 0 && !c.stopping {
			c.ready.Wait()
		}
		if len(c.queue) == 0 {
			c.mu.Unlock()
			return
		}
		if wait := delay.before(time.Now()); wait > 0 {
			c.mu.Unlock()
			time.Sleep(wait)
			c.mu.Lock()
			delay.after(time.Now(), c.arrived)
		}
		work, c.queue = c.queue, work[:0]
		c.mu.Unlock()
		// Read after the items are taken: a failed fsync is recorded before its items are queued.
		failed := c.health.failure()

		for rest := work; len(rest) > 0; {
			n := fill(rest)
			if failed == nil {
				if err := txn.run(rest[:n]); err != nil {
					c.health.fail(err)
					failed = c.health.failure()
				}
			}
			c.finish(rest[:n], failed)
			rest = rest[n:]
		}
		delay.committed(time.Now(), len(work))
		clear(work)
	}
}

// fill says how many of items go into one transaction.
func fill(items []item) int {
	size, n := 0, 0
	for n < len(items) && n < txnKeys/4 {
		size += items[n].size()
		if n > 0 && (size > txnBytes || items[n].cut() != nil) {
			break
		}
		n++
	}
	return n
}

// txn builds transactions; its memory is used again and again.
type txn struct {
	c       *committer
	db      *badger.Txn
	arena   []byte
	entries []*badger.Entry
	used    int
	losers  [][]byte // keys of entries that go with the next transaction
	err     error
	bytes   int // at most what the transaction adds to the write-ahead log
}

// run commits what items change.
func (t *txn) run(items []item) error {
	t.arena, t.used, t.err = t.arena[:0], 0, nil
	work := false
	for i := range items {
		work = work || items[i].b != nil || items[i].w != nil && items[i].w.err == nil
	}
	if !work {
		return nil
	}
	defer t.c.health.latency.end(t.c.health.latency.begin())
	if err := t.cut(&items[0]); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	if err := segment.Before(t.c.opt.Faults, OpCommit, t.c.dir.path); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	t.db = t.c.kv.versions.write()
	defer t.db.Discard()
	for _, k := range t.losers {
		t.delete(k)
	}
	t.losers = nil
	for i := range items {
		switch it := &items[i]; {
		case it.b != nil:
			t.bundle(it.b)
		case it.w != nil && it.w.err == nil:
			t.write(it.w)
		}
	}
	if err := t.commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	for i := range items {
		t.c.committed(items[i].size())
	}
	if cap(t.arena) > 2*txnBytes {
		t.arena = nil
	}
	return nil
}

// commit numbers the transaction and brings it to disk.
func (t *txn) commit() error {
	seq := t.c.sequence.Load() + 1
	t.sequence(seq)
	if t.err != nil {
		return t.err
	}
	if err := t.c.kv.commit(t.db, t.bytes+walKeyBytes); err != nil {
		return err
	}
	t.bytes = 0
	t.c.sequence.Store(seq)
	t.c.witness.touch()
	return nil
}

func (t *txn) write(w *Write) {
	for i := range w.Appends {
		a := &w.Appends[i]
		if a.Anew {
			t.anew(a.Log, Mark{EntryID{a.Index, a.Term}, a.Base})
			continue
		}
		e := a.entry()
		inline := a.Payload
		if w.segs && (a.Count > 0 || len(inline) > recordlessInline) {
			inline = nil
		}
		t.entry(a.Log.gid, e, inline)
	}
	for i := range w.parts {
		t.position(w.parts[i].log, w.parts[i].pos)
	}
	for _, tr := range w.Trims {
		to := min(tr.To, tr.Log.Next())
		if w.anew() && tr.Log == w.Appends[0].Log {
			to = tr.To
		}
		t.first(tr.Log, to)
	}
	for _, kv := range w.Sets {
		t.set(kv.Key, kv.Value)
	}
	for _, k := range w.Deletes {
		t.delete(k)
	}
	for _, sw := range w.swaps {
		t.swap(sw)
	}
}

func (t *txn) bundle(b *bundle) {
	for _, e := range b.entries {
		t.entry(b.log.gid, e, nil)
	}
	t.position(b.log, b.pos)
	for _, other := range b.also {
		t.bundle(other)
	}
	err := readMeta(b.changes, changes{
		set:    func(k, v []byte) error { t.set(k, v); return nil },
		delete: func(k []byte) error { t.delete(k); return nil },
		trim: func(gid uint32, to record.Offset) error {
			if l := t.c.byGID(gid); l != nil {
				t.first(l, min(to, l.Next()))
			}
			return nil
		},
	})
	if t.err == nil {
		t.err = err
	}
}

func (t *txn) entry(gid uint32, e Entry, inline []byte) {
	from := len(t.arena)
	t.arena = e.appendKey(t.arena, gid)
	mid := len(t.arena)
	t.arena = e.append(t.arena, inline)
	t.set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// position notes up to where the frames of l are accounted for.
func (t *txn) position(l *Log, p segment.Position) {
	if p.Segment == 0 {
		return // nothing of it lies in a segment
	}
	from := len(t.arena)
	t.arena = appendLogKey(t.arena, l.gid, 'p')
	mid := len(t.arena)
	t.arena = appendPosition(t.arena, p)
	t.set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// first moves the start of l, never back.
func (t *txn) first(l *Log, to record.Offset) {
	if to <= l.stored {
		return
	}
	l.stored = to
	from := len(t.arena)
	t.arena = appendLogKey(t.arena, l.gid, 'f')
	mid := len(t.arena)
	t.arena = binary.BigEndian.AppendUint64(t.arena, uint64(to))
	t.set(t.arena[from:mid:mid], t.arena[mid:len(t.arena):len(t.arena)])
}

// sequence numbers the transaction.
func (t *txn) sequence(seq uint64) {
	from := len(t.arena)
	t.arena = sequenceKey(t.arena, seq)
	t.set(t.arena[from:len(t.arena):len(t.arena)], nil)
	low, to := t.c.seqs.expire(t.c.dir.badgerDir(), seq)
	for ; low < to; low++ {
		from := len(t.arena)
		t.arena = sequenceKey(t.arena, low)
		t.delete(t.arena[from:len(t.arena):len(t.arena)])
	}
}

func (t *txn) set(key, value []byte) {
	if t.err != nil {
		return
	}
	if t.used == len(t.entries) {
		t.entries = append(t.entries, new(badger.Entry))
	}
	e := t.entries[t.used]
	t.used++
	*e = badger.Entry{Key: key, Value: value}
	t.err = t.db.SetEntry(e)
	t.bytes += len(key) + len(value) + walKeyBytes
}

func (t *txn) delete(key []byte) {
	if t.err == nil {
		t.err = t.db.Delete(key)
		t.bytes += len(key) + walKeyBytes
	}
}
