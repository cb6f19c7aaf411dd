package persistence

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Compaction replaces what lies below some offset of a log: the batches are
// written anew, as they shall be, into a generation of their own, with entries
// and segments of their own, while readers see the old ones. One transaction
// then says that the new generation counts from now on. Before it, whatever
// happens, the old generation is whole and the new one is rubbish; behind it,
// the other way round.

// rewriteBytes bounds what one transaction takes of a rewriting.
const rewriteBytes = txnBytes / 2

// RewriteOverhead is what a rewritten batch is taken to need for its frame and its index row.
const RewriteOverhead = 160

// Rewrite writes the batches of a log below an offset anew. Its methods are
// called by one goroutine; readers and writers of the log go on meanwhile.
type Rewrite struct {
	l    *Log
	g    *generation
	base record.Offset // of the next entry, with the offsets of those dropped
	has  bool          // base is set
	kept bool          // there is an entry
	w    Write
	size int
	over bool

	scratch  *Scratch
	run      logindex.Writer
	weight   int64 // of the batches so far
	unsynced int   // bytes

	anews uint64 // of the log when it began
}

var (
	// ErrRewriting answers who wants to rewrite a log that is being rewritten.
	ErrRewriting = errors.New("the log is already being compacted")
	// ErrDropped says that the last batch below the end of a rewriting was
	// dropped: its offsets would be nobody's.
	ErrDropped = errors.New("compaction cannot drop the last batch of its range")
)

// Rewrite begins to write the batches below to anew. Every entry below to is
// given to Keep or Drop, in order, and then Finish or Cancel is called. To is
// the end of a batch; there is at least one acknowledged batch behind it.
func (l *Log) Rewrite(to record.Offset) (*Rewrite, error) { return l.RewriteIn(l.Scratch(), 0, to) }

// RewriteIn is Rewrite for a copy of about so many bytes, which it reserves in an empty scratch.
// The store releases that.
func (l *Log) RewriteIn(scratch *Scratch, bytes int64, to record.Offset) (_ *Rewrite, err error) {
	if err := scratch.reserve(bytes); err != nil {
		return nil, fmt.Errorf("compact %s: %w", l.name, err)
	}
	defer func() {
		if err != nil {
			scratch.Release()
		}
	}()
	if to <= l.Start() || to >= l.Next() {
		return nil, fmt.Errorf("compact %s up to offset %d: the log spans %d to %d", l.name, to, l.Start(), l.Next())
	}
	if err := l.queue.flushLog(l); err != nil {
		return nil, err
	}
	if !l.rewriting.CompareAndSwap(false, true) {
		return nil, fmt.Errorf("compact %s: %w", l.name, ErrRewriting)
	}
	g, last := &generation{number: 1, to: to}, uint32(0)
	if old := l.gen.Load(); old != nil {
		g.number, last = old.number+1, max(old.segs.Last(), old.segs.End().Segment)
		if to < old.to {
			l.rewriting.Store(false)
			return nil, fmt.Errorf("compact %s up to offset %d: it is already compacted up to %d", l.name, to, old.to)
		}
	}
	r := &Rewrite{l: l, g: g, scratch: scratch, anews: l.anews.Load()}
	err = l.tender.settleRewrite(l) // an earlier one whose abort failed
	if err == nil {
		err = l.openGeneration(g, last)
	}
	if err == nil {
		err = l.queue.Do(&Write{Sets: []KV{{unfinishedKey(l.gid), binary.BigEndian.AppendUint32(nil, g.number)}}})
	}
	if err != nil {
		l.rewriting.Store(false)
		return nil, fmt.Errorf("compact %s: %w", l.name, err)
	}
	r.run.Reset(g.segs)
	return r, nil
}

// Drop leaves the batch of e out. Its offsets fall to the entry behind it.
func (r *Rewrite) Drop(e Entry) {
	if !r.has {
		r.base, r.has = e.Base, true
	}
}

// Keep writes payload as the batch of e from now on. MaxTime and what raft
// knows are taken from e. Payload is the caller's again when Keep returns.
func (r *Rewrite) Keep(e Entry, payload []byte) error {
	if err := r.scratch.Take(int64(len(payload)) + RewriteOverhead); err != nil {
		return fmt.Errorf("compact %s: %w", r.l.name, err)
	}
	r.Drop(e)
	e.Base, e.Bytes, e.at = r.base, len(payload), segment.Place{}
	r.has, r.kept = false, true
	if err := r.put(e, payload); err != nil {
		return fmt.Errorf("compact %s: %w", r.l.name, err)
	}
	if r.size < rewriteBytes && len(r.w.Sets) < tendKeys && r.unsynced < groupBytes {
		return nil
	}
	return r.flush()
}

// put adds a batch to the current run. A generation's first small batches stay in Badger, so that a
// small one needs no file.
func (r *Rewrite) put(e Entry, payload []byte) error {
	inline := len(payload) <= r.l.opt.Threshold && r.weight < packing.MinWeight && !r.l.tender.purger.crowded.Load()
	r.weight += packing.Weight(1, int64(len(payload)))
	if inline {
		r.set(e.Last, e.append(nil, payload))
		return nil
	}
	if !r.run.Takes(e.Base) {
		if err := r.endRun(); err != nil {
			return err
		}
	}
	r.unsynced += len(payload)
	return r.run.Copy(e.row(), payload)
}

// directoryRows is the least that is worth a directory.
const directoryRows = 32

func (r *Rewrite) endRun() error {
	rows, err := r.run.Flush()
	if err != nil {
		return err
	}
	if len(rows) < directoryRows {
		for _, row := range rows {
			r.set(row.Last, rowEntry(row).append(nil, nil))
		}
		r.run.Reset(r.g.segs)
		return nil
	}
	if err := r.l.dir.upgradeFormat(packedFormat); err != nil {
		return err
	}
	packed, err := r.run.Finish()
	if err == nil {
		r.set(packed.Last, packed.Encode())
	}
	return err
}

func (r *Rewrite) set(last record.Offset, value []byte) {
	r.w.Sets = append(r.w.Sets, KV{r.g.entryKey(r.l.gid, last), value})
	r.size += len(value) + changeBytes
}

// flush makes the entries so far durable, behind their payloads. Nobody looks
// at them yet.
func (r *Rewrite) flush() error {
	if len(r.w.Sets) == 0 {
		return nil
	}
	if r.g.segs.Dirty() {
		if err := r.g.segs.Sync(); err != nil {
			return r.l.syncFailed(err)
		}
	}
	err := r.l.queue.Do(&r.w)
	r.w.Sets, r.size, r.unsynced = r.w.Sets[:0], 0, 0
	return err
}

// Finish makes the new batches those that count, in one transaction together
// with sets. What readers hold of the old ones stays readable until they ask
// anew. It waits for the disk.
func (r *Rewrite) Finish(sets ...KV) error {
	switch {
	case r.over:
		return nil
	case !r.kept || r.anews != r.l.anews.Load(): // all of it was trimmed meanwhile
		return r.Cancel()
	case r.has:
		return errors.Join(fmt.Errorf("compact %s: %w", r.l.name, ErrDropped), r.Cancel())
	}
	err := r.endRun()
	if err == nil {
		err = r.flush()
	}
	if err == nil && r.g.segs.Last() != 0 {
		err = r.seal()
	}
	if err == nil {
		err = r.l.finishRewrite(r.g, sets)
	}
	if err != nil {
		err = fmt.Errorf("compact %s: %w", r.l.name, err)
		if r.l.health.stopped() {
			// Nobody knows whether the transaction is on disk. The next start
			// will, and drops the generation that lost.
			r.over = true
			return err
		}
		return errors.Join(err, r.Cancel())
	}
	r.over = true
	r.l.rewriting.Store(false)
	r.scratch.unreserve()
	r.l.tender.reclaimReplaced(r.l, r.scratch)
	return nil
}

// seal ends the last segment of the generation.
func (r *Rewrite) seal() error {
	if err := r.g.segs.Seal(); err != nil {
		return err
	}
	if err := r.g.segs.Sync(); err != nil {
		return r.l.syncFailed(err)
	}
	return nil
}

// finishRewrite is the transaction that names the winner.
func (l *Log) finishRewrite(g *generation, sets []KV) error {
	if l.isDeleted() {
		return ErrDeleted
	}
	// What a lazy log has acknowledged, and what its owner stored before, is on
	// disk before this is.
	if err := l.queue.flushLazy(); err != nil {
		return err
	}
	w := &Write{
		Sets:    append([]KV{{generationKey(l.gid), g.encode()}}, sets...),
		Deletes: [][]byte{unfinishedKey(l.gid)},
	}
	if err := l.queue.Do(w); err != nil {
		return err
	}
	// Of a lazy log the acknowledgement is not yet the commit.
	if err := l.queue.flushLazy(); err != nil {
		return err
	}
	l.gen.Store(g)
	return nil
}

func (l *Log) isDeleted() bool {
	l.queue.mu.Lock()
	defer l.queue.mu.Unlock()
	return l.deleted
}

// Cancel gives the rewriting up; the log stays as it is.
func (r *Rewrite) Cancel() error {
	if r.over {
		return nil
	}
	r.over = true
	if r.l.health.stopped() {
		return nil // the next start does it
	}
	defer r.l.rewriting.Store(false)
	err := r.g.segs.Remove()
	r.scratch.Release()
	if err == nil {
		err = r.l.tender.dropUnfinished(r.l, r.g.number)
	}
	if errors.Is(err, ErrClosed) {
		return nil
	}
	return err
}
