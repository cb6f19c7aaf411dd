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
