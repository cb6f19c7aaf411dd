package tierstore

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

// Attempts is how often a restore looks before it calls a file lost. A cluster that is still running
// replaces its files between a listing and a read.
const Attempts = 4

// Recoverable is what the store has of a partition.
type Recoverable struct {
	Span // its records
	// Next is End, or beyond it after a gap. Reached is how far the partition is known to have got.
	Next, Reached record.Offset
	Trimmed       record.Offset // see Manifest
	Last          BatchID
	Peak          lineage.Peak
	Term          uint32 // of the last upload
	Written       time.Time
	Problem       string // what the store has lost; "" if nothing

	files    files
	manifest located
}

// Found reports that the store has a manifest of the partition.
func (r Recoverable) Found() bool { return r.manifest.Manifest != nil }

// Find returns what the first of these incarnations that knows p has of it, and checks that its objects exist.
func (t *Tier) Find(ctx context.Context, p Partition, incarnations []IncarnationID) (r Recoverable, err error) {
	for range Attempts {
		if r, err = t.find(ctx, p, incarnations); lost(err) { // the other partitions are still worth restoring
			r.Problem, err = err.Error(), nil
		}
		if err != nil || r.Problem == "" {
			break
		}
	}
	return r, err
}

func (t *Tier) find(ctx context.Context, p Partition, incarnations []IncarnationID) (r Recoverable, err error) {
	r.files = files{tier: t, Partition: p}
	for _, in := range incarnations {
		if r.manifest, err = r.files.newestManifest(ctx, in); err != nil || r.Found() {
			break
		}
	}
	if err != nil || !r.Found() {
		return r, err
	}
	m := r.manifest
	r.files.lineage, r.Last = m.lineage, m.last()
	r.Span = Span{First: m.Start, End: max(r.Last.End, m.Start), Bytes: m.Bytes, MaxTime: summarize(m.extents()).MaxTime}
	r.Next, r.Reached = m.End, max(m.End, m.HighWatermark)
	r.Peak = m.peak()
	r.Trimmed = m.Trimmed
	r.Term, r.Written = m.id.Term, time.UnixMilli(m.Written)
	found, err := Reader{files: r.files, head: r.Head(), ctx: ctx}.compare(m.Manifest)
	r.Problem = found.String()
	return r, err
}

// Head returns the Head with which a log continues r. It names r's own manifest, so a restore
// writes nothing to the store.
func (r Recoverable) Head() Head {
	if !r.Found() {
		return Head{Lineage: newLineage()}
	}
	return Head{Lineage: r.files.lineage}.with(r.manifest.id, r.manifest.Manifest)
}

// Has reports whether r has a batch of another log, or has deleted it.
func (r Recoverable) Has(ctx context.Context, id BatchID, compacted bool) (bool, error) {
	if id.End <= r.First {
		return true, nil
	}
	return id.In(Reader{files: r.files, head: r.Head(), ctx: ctx}.Read, r.Next, compacted)
}

// isTruncated goes by the listing, because a short read may also be a broken connection.
func (f files) isTruncated(ctx context.Context, o Extent) bool {
	name := f.objectName(o)
	list, err := f.tier.List(ctx, path.Dir(name))
	return err == nil && slices.ContainsFunc(list, func(file File) bool { return file.Name == path.Base(name) && file.Size < o.Size })
}

// Diverged returns where p ends in an earlier incarnation, if that has records which this cluster,
// restored at a time in ms, does not. Otherwise it returns 0.
func (t *Tier) Diverged(ctx context.Context, p Partition, earlier IncarnationID, restoredAt int64) (record.Offset, error) {
	f := files{tier: t, Partition: p}
	theirs, err := f.newestManifest(ctx, earlier)
	if theirs.Manifest == nil {
		if lost(err) {
			err = nil
		}
		return 0, err
	}
	f.lineage = theirs.lineage
	ours, err := f.newestManifest(ctx, t.Settings().Incarnations[0].ID)
	last := summarize(theirs.extents()).End - 1
	shared := ours.Manifest == nil && theirs.Written <= restoredAt || ours.Manifest != nil && last < ours.Start
	if err == nil && ours.Manifest != nil && !shared {
		err = Reader{files: f, ctx: ctx}.walk(ours.Manifest, selection{from: last, to: last + 1}, func(o Extent) error {
			shared = o.ID.Incarnation != ours.id.Incarnation
			return nil
		})
	}
	if shared {
		return 0, err
	}
	return last + 1, err
}

// Replay passes the batches that end in (from, to] to use, a block at a time; use may keep them.
// It goes on after batches that are missing or damaged, and returns their offsets.
func (r Recoverable) Replay(ctx context.Context, from, to record.Offset, use func([]record.Batch) error) (unreadable []Span, err error) {
	return r.ReplayTransactions(ctx, from, to, use, func() {})
}

// ReplayTransactions is Replay for a caller that rebuilds transactions from the batches. Where it leaves
// out offsets that may have an abort marker, it calls abortLost, in order with use.
func (r Recoverable) ReplayTransactions(ctx context.Context, from, to record.Offset, use func([]record.Batch) error, abortLost func()) (unreadable []Span, err error) {
	if !r.Found() {
		return nil, nil
	}
	p := replayer{source: r, ctx: ctx, wanted: selection{from: from, to: to}, use: use, abortLost: abortLost}
	err = Reader{files: r.files, ctx: ctx}.walk(r.manifest.Manifest, p.wanted, p.addObject)
	if flushErr := p.flush(); err == nil {
		err = flushErr
	}
	return p.unreadable, err
}

// replayer downloads several pieces at a time, and uses them in order.
type replayer struct {
	source    Recoverable
	ctx       context.Context
	wanted    selection
	use       func([]record.Batch) error
	abortLost func()

	pending    pieceGroup
	unreadable []Span
}

func (r *replayer) addObject(o Extent) error {
	f := r.source.files
	pieces, footerErr := piecesOf(o, func(o Extent) (*footer, error) { return f.footerOrRebuilt(r.ctx, o, f.getFooter) })
	if footerErr != nil {
		if err := r.flush(); err != nil {
			return err
		}
		return r.skipWithMarkers(o.Span, footerErr)
	}
	for _, p := range pieces {
		if r.wanted.skips(p.Span) {
			continue
		}
		if r.pending = append(r.pending, p); r.pending.full() {
			if err := r.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *replayer) flush() error {
	group := r.pending
	r.pending = nil
	for _, d := range r.source.files.getGroup(r.ctx, group) {
		if err := r.replay(d); err != nil {
			return err
		}
	}
	return nil
}

func (r *replayer) replay(d download) error {
	switch {
	case d.err != nil && d.piece.hasNoAborts():
		return r.skip(d.piece.Span, d.err)
	case d.err != nil:
		return r.skipWithMarkers(d.piece.Span, d.err)
	case d.abortedLost, len(d.unreadable) > 0 && len(d.aborted) > 0:
		// All of it, so that there are offsets for the markers that replace a lost one.
		return r.skipWithMarkers(d.piece.Span, ErrDamaged)
	}
	for _, s := range d.unreadable {
		if err := r.skip(s, d.cause); err != nil {
			return err
		}
	}
	from, to := max(r.wanted.from, d.piece.First), min(r.wanted.to, d.piece.End)
	return r.use(slices.DeleteFunc(slices.Collect(d.batches.all), func(b record.Batch) bool {
		return IsGap(b) || b.LastOffset() < from || b.LastOffset() >= to
	}))
}

// hasNoAborts reports that an intact footer has shown, before the download, that no aborted transaction overlaps p.
func (p piece) hasNoAborts() bool { return !readWhole(p.object) && !p.rebuilt && len(p.aborted) == 0 }

// skipWithMarkers is skip for offsets that may have an abort marker.
func (r *replayer) skipWithMarkers(s Span, cause error) error {
	err := r.skip(s, cause)
	if err == nil && !r.wanted.skips(s) {
		r.abortLost()
	}
	return err
}

// skip gives up some offsets if cause shows that they are lost for good. Otherwise it fails.
func (r *replayer) skip(s Span, cause error) error {
	if !lost(cause) {
		return cause
	}
	// A cluster that still runs deletes the manifest before the objects that it has replaced.
	if _, err := r.source.files.findManifest(r.ctx, r.source.manifest.id); err != nil {
		return err
	}
	switch n := len(r.unreadable); {
	case r.wanted.skips(s):
	case n > 0 && r.unreadable[n-1].End == s.First:
		r.unreadable[n-1].End = s.End
	default:
		r.unreadable = append(r.unreadable, s)
	}
	return nil
}
