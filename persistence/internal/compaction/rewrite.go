// Package compaction replaces the beginning of a log with a new generation, and removes the old ones.
package compaction

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/logindex"
	"github.com/sluicehq/sluice/persistence/internal/packing"
	"github.com/sluicehq/sluice/persistence/internal/space"
	"github.com/sluicehq/sluice/persistence/internal/writes"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// Compaction replaces what lies below some offset of a log: the batches are
// written anew, as they shall be, into a generation of their own, with entries
// and segments of their own, while readers see the old ones. One transaction
// then says that the new generation counts from now on. Before it, whatever
// happens, the old generation is whole and the new one is rubbish; behind it,
// the other way round.

// RewriteOverhead is what a rewritten batch is taken to need for its frame and its index row.
const RewriteOverhead = 160

// Env is what the compaction of a log knows of the rest of the store.
type Env struct {
	Threshold int // see persistence.Options
	// Flush returns when Badger has every acknowledged entry of the log.
	Flush func() error
	// Replaced has what a compaction has replaced freed, and then releases the space of its copy.
	Replaced func(copied *space.Scratch)
}

// Log compacts one log. The invariants:
//
//   - There is one Rewrite at a time, and only that changes the generation of an open store's log.
//   - Badger names an unfinished generation before it has entries, so a start can remove it.
//   - A generation ends no earlier than the one before it.
type Log struct {
	Env
	index     *index.Log
	rewriting atomic.Bool
}

// New returns the part of a log that compacts it.
func New(l *index.Log, env Env) *Log { return &Log{Env: env, index: l} }

// Rewrite writes the batches of a log below an offset anew. Its methods are
// called by one goroutine; readers and writers of the log go on meanwhile.
type Rewrite struct {
	l    *Log
	g    *index.Generation
	base record.Offset // of the next entry, with the offsets of those dropped
	has  bool          // base is set
	kept bool          // there is an entry
	w    writes.Changes
	size int
	over bool

	scratch  *space.Scratch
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

// RewriteIn implements persistence.Log.RewriteIn.
func (l *Log) RewriteIn(scratch *space.Scratch, bytes int64, to record.Offset) (_ *Rewrite, err error) {
	if err := space.Reserve(scratch, bytes); err != nil {
		return nil, fmt.Errorf("compact %s: %w", l.index.Name, err)
	}
	defer func() {
		if err != nil {
			scratch.Release()
		}
	}()
	if to <= l.index.Start() || to >= l.index.Next() {
		return nil, fmt.Errorf("compact %s up to offset %d: the log spans %d to %d", l.index.Name, to, l.index.Start(), l.index.Next())
	}
	if err := l.Flush(); err != nil {
		return nil, err
	}
	if !l.rewriting.CompareAndSwap(false, true) {
		return nil, fmt.Errorf("compact %s: %w", l.index.Name, ErrRewriting)
	}
	g, last := &index.Generation{Number: 1, To: to}, uint32(0)
	if old := l.index.Generation(); old != nil {
		g.Number, last = old.Number+1, max(old.Segs.Last(), old.Segs.End().Segment)
		if to < old.To {
			l.rewriting.Store(false)
			return nil, fmt.Errorf("compact %s up to offset %d: it is already compacted up to %d", l.index.Name, to, old.To)
		}
	}
	r := &Rewrite{l: l, g: g, scratch: scratch, anews: l.index.Truncations.Resets()}
	err = l.SettleRewrite() // an earlier one whose abort failed
	if err == nil {
		err = l.index.OpenGeneration(g, last)
	}
	if err == nil {
		err = l.index.Queue.Apply(writes.Set(keys.Unfinished(l.index.GID), binary.BigEndian.AppendUint32(nil, g.Number)))
	}
	if err != nil {
		l.rewriting.Store(false)
		return nil, fmt.Errorf("compact %s: %w", l.index.Name, err)
	}
	r.run.Reset(g.Segs)
	return r, nil
}

// Drop leaves the batch of e out. Its offsets fall to the entry behind it.
func (r *Rewrite) Drop(e layout.Entry) {
	if !r.has {
		r.base, r.has = e.Base, true
	}
}

// Keep writes payload as the batch of e from now on. MaxTime and what raft
// knows are taken from e. Payload is the caller's again when Keep returns.
func (r *Rewrite) Keep(e layout.Entry, payload []byte) error {
	if err := r.scratch.Take(int64(len(payload)) + RewriteOverhead); err != nil {
		return fmt.Errorf("compact %s: %w", r.l.index.Name, err)
	}
	r.Drop(e)
	e.Base, e.Bytes, e.At = r.base, len(payload), segment.Place{}
	r.has, r.kept = false, true
	if err := r.put(e, payload); err != nil {
		return fmt.Errorf("compact %s: %w", r.l.index.Name, err)
	}
	if r.size < layout.RewriteBytes && len(r.w.Sets) < layout.MaintenanceKeys && r.unsynced < layout.GroupBytes {
		return nil
	}
	return r.flush()
}

// put adds a batch to the current run. A generation's first small batches stay in Badger, so that a
// small one needs no file.
func (r *Rewrite) put(e layout.Entry, payload []byte) error {
	inline := len(payload) <= r.l.Threshold && r.weight < packing.MinWeight && !r.l.index.Purger.Crowded.Load()
	r.weight += packing.Weight(1, int64(len(payload)))
	if inline {
		r.set(e.Last, layout.AppendEntry(e, nil, payload))
		return nil
	}
	if !r.run.Takes(e.Base) {
		if err := r.endRun(); err != nil {
			return err
		}
	}
	r.unsynced += len(payload)
	return r.run.Copy(layout.RowOf(e), payload)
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
			r.set(row.Last, layout.AppendEntry(layout.RowEntry(row), nil, nil))
		}
		r.run.Reset(r.g.Segs)
		return nil
	}
	packed, err := r.run.Finish()
	if err == nil {
		r.set(packed.Last, packed.Encode())
	}
	return err
}

func (r *Rewrite) set(last record.Offset, value []byte) {
	r.w.Sets = append(r.w.Sets, layout.KV{Key: r.g.EntryKey(r.l.index.GID, last), Value: value})
	r.size += len(value) + layout.ChangeBytes
}

// flush makes the entries so far durable, behind their payloads. Nobody looks
// at them yet.
func (r *Rewrite) flush() error {
	if len(r.w.Sets) == 0 {
		return nil
	}
	if r.g.Segs.Dirty() {
		if err := r.g.Segs.Sync(); err != nil {
			return r.l.index.SyncFailed(err)
		}
	}
	err := r.l.index.Queue.Apply(r.w)
	r.w.Sets, r.size, r.unsynced = r.w.Sets[:0], 0, 0
	return err
}

// Finish makes the new batches those that count, in one transaction together
// with sets. What readers hold of the old ones stays readable until they ask
// anew. It waits for the disk.
func (r *Rewrite) Finish(sets ...layout.KV) error {
	switch {
	case r.over:
		return nil
	case !r.kept || r.anews != r.l.index.Truncations.Resets(): // all of it was trimmed meanwhile
		return r.Cancel()
	case r.has:
		return errors.Join(fmt.Errorf("compact %s: %w", r.l.index.Name, ErrDropped), r.Cancel())
	}
	err := r.endRun()
	if err == nil {
		err = r.flush()
	}
	if err == nil && r.g.Segs.Last() != 0 {
		err = r.seal()
	}
	if err == nil {
		err = r.l.finishRewrite(r.g, sets)
	}
	if err != nil {
		err = fmt.Errorf("compact %s: %w", r.l.index.Name, err)
		if r.l.index.Health.Stopped() {
			// Nobody knows whether the transaction is on disk. The next start
			// will, and drops the generation that lost.
			r.over = true
			return err
		}
		return errors.Join(err, r.Cancel())
	}
	r.over = true
	r.l.rewriting.Store(false)
	space.Unreserve(r.scratch)
	r.l.Replaced(r.scratch)
	return nil
}

// seal ends the last segment of the generation.
func (r *Rewrite) seal() error {
	if err := r.g.Segs.Seal(); err != nil {
		return err
	}
	if err := r.g.Segs.Sync(); err != nil {
		return r.l.index.SyncFailed(err)
	}
	return nil
}

// finishRewrite is the transaction that names the winner.
func (l *Log) finishRewrite(g *index.Generation, sets []layout.KV) error {
	if l.index.IsDeleted() {
		return health.ErrDeleted
	}
	// What a lazy log has acknowledged, and what its owner stored before, is on
	// disk before this is.
	if err := l.index.Queue.FlushLazyOf(keys.Generation(l.index.GID)); err != nil {
		return err
	}
	if err := l.index.Placement.Failure(); err != nil {
		return err
	}
	w := writes.Changes{
		Sets:    append([]layout.KV{{Key: keys.Generation(l.index.GID), Value: g.Encode()}}, sets...),
		Deletes: [][]byte{keys.Unfinished(l.index.GID)},
	}
	if err := l.index.Queue.Apply(w); err != nil {
		return err
	}
	// Of a lazy log the acknowledgement is not yet the commit.
	if err := l.index.Queue.FlushLazyOf(keys.Generation(l.index.GID)); err != nil {
		return err
	}
	l.index.SetGeneration(g)
	return nil
}

// Cancel gives the rewriting up; the log stays as it is.
func (r *Rewrite) Cancel() error {
	if r.over {
		return nil
	}
	r.over = true
	if r.l.index.Health.Stopped() {
		return nil // the next start does it
	}
	defer r.l.rewriting.Store(false)
	err := r.g.Segs.Remove()
	r.scratch.Release()
	if err == nil {
		err = r.l.dropUnfinished(r.g.Number)
	}
	if errors.Is(err, health.ErrClosed) {
		return nil
	}
	return err
}
