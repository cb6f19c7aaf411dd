package maintain

import (
	"context"
	"maps"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
)

// maxReferences bounds what a Rewriter remembers of delete files to about 50 MB.
const maxReferences = 250_000

// reference is how many rows of a data file a delete file has.
type reference struct {
	dataFile string
	rows     int64
}

// forget drops what is remembered of files that are no longer live.
func (r *Rewriter) forget(data, deletes []iceberg.DataFile) {
	live := locationsOf(deletes)
	maps.DeleteFunc(r.references, func(location string, _ []reference) bool { return !live[location] })
	for _, f := range data {
		if r.skipped[f.FilePath()] {
			live[f.FilePath()] = true
		}
	}
	maps.DeleteFunc(r.skipped, func(location string, _ bool) bool { return !live[location] })
}

func locationsOf(files []iceberg.DataFile) map[string]bool {
	locations := make(map[string]bool, len(files))
	for _, f := range files {
		locations[f.FilePath()] = true
	}
	return locations
}

// readReferences reads new position delete files, within the limits of a step. It reports whether all are
// known now, and if not, whether another step would get further.
func (r *Rewriter) readReferences(ctx context.Context, t *catalog.Table, deletes []iceberg.DataFile) (known, more bool, err error) {
	var references, files int
	var bytes int64
	for _, of := range r.references {
		references += len(of)
	}
	for _, f := range deletes {
		_, read := r.references[f.FilePath()]
		switch {
		case read || r.skipped[f.FilePath()] || f.ContentType() != iceberg.EntryContentPosDeletes:
			continue
		case references > maxReferences:
			r.warnOnce(t, "not compacting a table with this many delete files; run rewrite_position_delete_files in Spark")
			return false, false, nil
		case files == maxRewriteFiles || bytes >= maxTargetBytes:
			return false, true, nil
		}
		files++
		bytes += f.FileSizeBytes()
		deleted, err := datafile.ReadDeletes(ctx, t.Files, []iceberg.DataFile{f})
		if err != nil {
			if r.skip(t, err, f) {
				continue
			}
			return false, false, err
		}
		of := make([]reference, 0, len(deleted))
		for location, positions := range deleted {
			of = append(of, reference{location, positions.Len()})
		}
		r.references[f.FilePath()] = of
		references += len(of)
	}
	return true, false, nil
}

// partitions groups the live files, once readReferences knows them all. It keeps the data files that are wanted.
func (r *Rewriter) partitions(t *catalog.Table, data, deletes []iceberg.DataFile, wanted func(iceberg.DataFile) bool) []*partition {
	var all []*partition
	byKey := map[string]*partition{}
	partitionOf := func(f iceberg.DataFile) *partition {
		key := datafile.PartitionKey(f)
		if byKey[key] == nil {
			byKey[key] = &partition{key: key}
			all = append(all, byKey[key])
		}
		return byKey[key]
	}
	deleted := map[string]int64{}
	for _, of := range r.references {
		for _, ref := range of {
			deleted[ref.dataFile] += ref.rows
		}
	}
	homes := map[string]*partition{} // of the live files with deleted rows
	addedAt := r.additionTimes(t)
	for _, f := range data {
		p, rows := partitionOf(f), deleted[f.FilePath()]
		if rows > 0 {
			homes[f.FilePath()] = p
		}
		if added := addedAt(f); added.After(p.changed) {
			p.changed = added
		}
		if wanted(f) {
			p.data = append(p.data, dataFile{f, rows})
		}
	}
	for _, f := range deletes {
		if f.ContentType() == iceberg.EntryContentEqDeletes {
			r.warnOnce(t, "not compacting partitions that have equality deletes; use the engine that wrote them")
			if isGlobal(t, f) {
				return nil
			}
		}
		r.addDeletes(partitionOf(f), f, homes)
	}
	return all
}

func (r *Rewriter) addDeletes(p *partition, f iceberg.DataFile, homes map[string]*partition) {
	references, known := r.references[f.FilePath()]
	if !known || r.skipped[f.FilePath()] {
		p.frozen = true
	}
	d := deleteFile{DataFile: f}
	for _, ref := range references {
		switch home := homes[ref.dataFile]; home {
		case nil:
		case p:
			d.dataFiles = append(d.dataFiles, ref.dataFile)
		default: // engines disagree on whether such a delete applies
			p.frozen, home.frozen = true, true
		}
	}
	p.deletes = append(p.deletes, d)
}

// isGlobal reports whether a delete file may apply to all partitions.
func isGlobal(t *catalog.Table, f iceberg.DataFile) bool {
	spec := t.Spec(int(f.SpecID()))
	return spec == nil || spec.IsUnpartitioned()
}

// mayRewrite spares the files that another engine may have sorted. Ours are never sorted.
func (r *Rewriter) mayRewrite(t *catalog.Table, f iceberg.DataFile) bool {
	if t.DefaultSortOrderID != 0 {
		if _, own := r.Target.Namer.Time(f.FilePath()); !own {
			return false
		}
	}
	return !r.skipped[f.FilePath()]
}

// additionTimes returns when a file was added. That is zero for another writer's if its snapshot has expired.
func (r *Rewriter) additionTimes(t *catalog.Table) func(iceberg.DataFile) time.Time {
	times := make(map[int64]time.Time, len(t.Snapshots))
	for _, s := range t.Snapshots {
		times[s.ID] = time.UnixMilli(s.TimestampMs)
	}
	return func(f iceberg.DataFile) time.Time {
		added, known := times[snapshot.AddedBy(f)]
		if !known {
			added, _ = r.Target.Namer.Time(f.FilePath())
		}
		return added
	}
}
