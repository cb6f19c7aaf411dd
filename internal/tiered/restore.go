package tiered

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// Clients remember offsets and leader epochs that never reached the tier. A restored partition
// continues beyond both, as one from a backup does.
const (
	termGap          = 1000
	termGapMax       = 1 << 24
	offsetGap        = 1 << 24
	offsetsPerSecond = 1_000_000
	offsetGapMax     = 1 << 40
)

// Attempts is how often a restore looks before it calls a file lost. A cluster that is still running
// replaces its files between a listing and a read.
const Attempts = 4

// Recoverable is what the store has of a partition.
type Recoverable struct {
	Span // its records
	// NotUploaded counts the later offsets that the partition is known to have had.
	NotUploaded int64
	Problem     string // what the store has lost; "" if nothing

	files    files
	manifest located
}

// Find returns what the newest of these incarnations that knows p has of it. The partition is known to have reached highWatermark.
func (t *Tier) Find(ctx context.Context, p Partition, incarnations []Incarnation, highWatermark record.Offset) (r Recoverable, err error) {
	for range Attempts {
		if r, err = t.find(ctx, p, incarnations, highWatermark); lost(err) { // the other partitions are still worth restoring
			r.Problem, err = err.Error(), nil
		}
		if err != nil || r.Problem == "" {
			break
		}
	}
	return r, err
}

func (t *Tier) find(ctx context.Context, p Partition, incarnations []Incarnation, highWatermark record.Offset) (r Recoverable, err error) {
	r.files, r.NotUploaded = files{tier: t, Partition: p}, int64(highWatermark)
	for _, in := range incarnations {
		if r.manifest, err = r.files.newestManifest(ctx, in.ID); err != nil {
			return r, err
		}
		if m := r.manifest; m.Manifest != nil {
			r.files.lineage, r.Span = m.lineage, summarize(m.extents()).Span
			r.First, r.End, r.Bytes = m.Start, max(r.End, m.Start), m.Bytes
			r.NotUploaded = int64(max(highWatermark, m.HighWatermark, m.End) - m.End)
			found, _, err := Reader{files: r.files, ctx: ctx}.compare(m.Manifest)
			r.Problem = found.String()
			return r, err
		}
	}
	if highWatermark > 0 {
		r.Problem = fmt.Sprintf("it had reached offset %d, and the store has no manifest of it", highWatermark-1)
	}
	return r, nil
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

// Adopt writes a manifest of r to the current incarnation, and returns the Head that a new log starts
// from. Its records follow at Head.End.
func (r Recoverable) Adopt(ctx context.Context, keepOffsets bool) (Head, error) {
	if r.manifest.Manifest == nil {
		r.manifest.Manifest, r.files.lineage = &Manifest{Written: time.Now().UnixMilli()}, newLineage()
	}
	m, now := *r.manifest.Manifest, time.Now().UnixMilli()
	seconds := max(now-m.Written, 0) / 1000
	if !keepOffsets {
		m.End += r.gap(seconds)
	}
	m.Written = now
	id := r.files.newID(r.manifest.id.Term + uint32(min(termGap+seconds, termGapMax)))
	head := Head{Term: id.Term, Sequence: m.Sequence, Lineage: r.files.lineage}
	return head.with(id, &m), r.files.putManifest(ctx, id, manifestSuffix, &m)
}

// gap covers the offsets that may have been given out in so many seconds after the last upload.
func (r Recoverable) gap(seconds int64) record.Offset {
	return record.Offset(r.NotUploaded + min(offsetGap+seconds*offsetsPerSecond, offsetGapMax))
}

// LostLog is a Log that has started over, and has neither records nor a Head.
type LostLog interface {
	Log
	// RaiseTerm begins an election above term. It always fails, as the caller no longer leads.
	RaiseTerm(ctx context.Context, term uint32) error
	// Resume skips the offsets up to the end of head, and commits it.
	Resume(ctx context.Context, head Head) error
}

// Resume makes log continue what the store has of p, and returns that. If there is nothing, it changes nothing.
func (t *Tier) Resume(ctx context.Context, p Partition, log LostLog) (r Recoverable, err error) {
	leader, err := log.Confirm(ctx)
	if err == nil {
		r, err = t.Find(ctx, p, t.Settings().Incarnations, 0)
	}
	if err != nil || r.manifest.Manifest == nil {
		return r, err
	}
	m, term, now := *r.manifest.Manifest, r.manifest.id.Term, time.Now().UnixMilli()
	// Sequence 0 is the manifest of an earlier attempt, whose term was raised already.
	if leader.Term < term || m.Sequence > 0 && leader.Term < term+termGap {
		return r, log.RaiseTerm(ctx, term+termGap)
	}
	m.End = max(m.End+r.gap(max(now-m.Written, 0)/1000), leader.HighWatermark)
	m.Sequence, m.Written = 0, now
	id := r.files.newID(leader.Term)
	if err := r.files.putManifest(ctx, id, manifestSuffix, &m); err != nil {
		return r, err
	}
	return r, log.Resume(ctx, Head{Term: leader.Term, Lineage: r.files.lineage}.with(id, &m))
}
