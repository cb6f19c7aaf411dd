// Package snapshot writes the manifests and manifest lists of new snapshots of Iceberg tables, and lists their files.
package snapshot

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
)

const (
	manifestSuffix = "-m.avro"
	listSuffix     = "-snap.avro"
)

// ErrNotLive says that a file to be removed is not in the table.
var ErrNotLive = errors.New("the file is no longer in the table")

// NewID returns a random snapshot id above zero.
func NewID() int64 { return 1 + rand.Int64N(math.MaxInt64) }

// Edit is how a snapshot differs from its parent.
type Edit struct {
	ID        int64
	Operation string             // append, overwrite, delete or replace
	Staged    []Staged           // for ID
	Add       []iceberg.DataFile // data or delete files
	Remove    map[string]bool    // the locations of live files

	MergeManifests bool
	// Lister may be nil. What it has cached need not be read to find the files to remove.
	Lister *Lister
}

// Build writes the manifests and the manifest list for a child of t's head.
func Build(ctx context.Context, t *catalog.Table, names datafile.Namer, e Edit, now time.Time) (*catalog.Snapshot, error) {
	b := builder{table: t, names: names, edit: e, missing: map[string]bool{}, summary: newSummary()}
	b.edit.Lister = cmp.Or(e.Lister, &Lister{})
	for location, remove := range e.Remove {
		if remove {
			b.missing[location] = true
		}
	}
	return b.build(ctx, now)
}

// builder is one attempt at a snapshot.
type builder struct {
	table *catalog.Table
	names datafile.Namer
	edit  Edit

	manifests []iceberg.ManifestFile // of the new snapshot
	missing   map[string]bool        // the files to remove that have not been found yet
	summary   summary
}

func (b *builder) build(ctx context.Context, now time.Time) (*catalog.Snapshot, error) {
	if b.table.FormatVersion != formatVersion {
		return nil, fmt.Errorf("the table has format version %d, and only %d can be written", b.table.FormatVersion, formatVersion)
	}
	parent := b.table.Head()
	if err := b.addFiles(ctx); err != nil {
		return nil, err
	}
	if err := b.inherit(ctx, parent); err != nil {
		return nil, err
	}
	schemaID := b.table.CurrentSchemaID
	s := &catalog.Snapshot{
		ID: b.edit.ID, SequenceNumber: b.table.LastSequenceNumber + 1, TimestampMs: now.UnixMilli(), SchemaID: &schemaID,
		ManifestList: b.names.Metadata(listSuffix), Summary: b.summary.finish(b.edit.Operation, parent),
	}
	if parent != nil {
		s.ParentID = new(parent.ID)
		s.TimestampMs = max(s.TimestampMs, parent.TimestampMs+1) // whatever the clock of the parent's writer said
	}
	for i, m := range b.manifests {
		b.manifests[i] = withSoundBounds(b.table, m)
	}
	var list bytes.Buffer
	err := iceberg.WriteManifestList(formatVersion, &list, s.ID, s.ParentID, &s.SequenceNumber, 0, b.manifests)
	if err == nil {
		err = create(ctx, b.table, s.ManifestList, list.Bytes())
	}
	if err != nil {
		return nil, fmt.Errorf("write the manifest list: %w", err)
	}
	return s, nil
}

func (b *builder) addFiles(ctx context.Context) error {
	for _, staged := range b.edit.Staged {
		// Reading it also proves that it still exists: a snapshot with a missing manifest fails every query.
		files, err := staged.read(ctx, b.table)
		if err == nil {
			err = b.addStaged(staged, files)
		}
		if err != nil {
			return err
		}
	}
	for _, files := range groupBy(b.edit.Add, kindOfFile) {
		w, err := manifestOfNew(b.table, b.edit.ID, files)
		if err == nil {
			err = b.upload(ctx, w)
		}
		if err != nil {
			return err
		}
		b.summary.add(files)
	}
	return nil
}

// addStaged encodes the manifest once more, since only its writer gives the counts and partition bounds for the list.
func (b *builder) addStaged(staged Staged, files []iceberg.DataFile) error {
	w, err := manifestOfNew(b.table, b.edit.ID, files)
	if err != nil {
		return err
	}
	m, err := w.ToManifestFile(staged.Location(b.table), staged.Length)
	if err != nil {
		return fmt.Errorf("describe the manifest %s: %w", staged.Name, err)
	}
	b.manifests = append(b.manifests, m)
	b.summary.add(files)
	return nil
}

func (b *builder) upload(ctx context.Context, w *manifestWriter) error {
	if errors.Is(w.Close(), iceberg.ErrEmptyManifest) {
		return nil
	}
	m, err := w.upload(ctx, b.table, b.names.Metadata(manifestSuffix))
	if err == nil {
		b.manifests = append(b.manifests, m)
	}
	return err
}

// inherit takes over the parent's manifests, and rewrites those that must change or are worth merging.
func (b *builder) inherit(ctx context.Context, parent *catalog.Snapshot) error {
	manifests, err := readList(ctx, b.table, parent)
	if err != nil {
		return err
	}
	for _, group := range groupBy(manifests, kindOfManifest) {
		var changed, kept []iceberg.ManifestFile
		for _, m := range group {
			change, err := b.mustRewrite(ctx, m)
			switch {
			case err != nil:
				return err
			case change:
				changed = append(changed, m)
			default:
				kept = append(kept, m)
			}
		}
		if b.edit.MergeManifests && b.canWrite(group[0]) {
			merged := chooseMerge(kept)
			changed = append(changed, merged...)
			kept = slices.DeleteFunc(kept, func(m iceberg.ManifestFile) bool { return slices.Contains(merged, m) })
		}
		for _, inputs := range pack(changed) {
			if err := b.rewrite(ctx, inputs); err != nil {
				return err
			}
		}
		b.manifests = append(b.manifests, kept...)
	}
	if len(b.missing) > 0 {
		return fmt.Errorf("remove %s: %w", slices.Min(slices.Collect(maps.Keys(b.missing))), ErrNotLive)
	}
	return nil
}

func (b *builder) canWrite(m iceberg.ManifestFile) bool {
	return schemaFor(b.table, b.table.Spec(int(m.PartitionSpecID()))) != nil
}

func (b *builder) mustRewrite(ctx context.Context, m iceberg.ManifestFile) (bool, error) {
	// A list of format 1 may lack the counts that format 2 needs.
	if m.AddedDataFiles() < 0 || m.ExistingDataFiles() < 0 || m.AddedRows() < 0 || m.ExistingRows() < 0 {
		return true, nil
	}
	// A rewrite drops a manifest without live files, and loses nothing if the counts are wrong.
	if liveFiles(m) == 0 {
		return b.canWrite(m), nil
	}
	if len(b.missing) == 0 {
		return false, nil
	}
	files, err := b.edit.Lister.files(ctx, b.table, m)
	return slices.ContainsFunc(files, func(f listed) bool { return b.edit.Remove[f.location] }), err
}

// rewrite makes one manifest of the live entries of several. Each keeps its sequence numbers.
func (b *builder) rewrite(ctx context.Context, inputs []iceberg.ManifestFile) error {
	w, err := newManifestWriter(b.table, kindOfManifest(inputs[0]), b.edit.ID)
	if err != nil {
		return err
	}
	for _, m := range inputs {
		err := readManifest(ctx, b.table, m, true, func(entry iceberg.ManifestEntry) error {
			f := entry.DataFile()
			if !b.edit.Remove[f.FilePath()] {
				return w.Existing(entry)
			}
			delete(b.missing, f.FilePath())
			b.summary.remove(f)
			return w.Delete(entry)
		})
		if err != nil {
			return fmt.Errorf("rewrite a manifest: %w", err)
		}
	}
	return b.upload(ctx, w)
}

// counters are those of a snapshot's summary. Each is the end of up to three keys.
var counters = []struct {
	name    string
	removal string // how the key for what was removed begins
	total   bool
}{
	{"data-files", "deleted-", true},
	{"records", "deleted-", true},
	{"files-size", "removed-", true},
	{"delete-files", "removed-", true},
	{"position-deletes", "removed-", true},
	{"equality-deletes", "removed-", true},
	{"position-delete-files", "removed-", false},
	{"equality-delete-files", "removed-", false},
}

// summary counts what a snapshot changes. Engines answer count(*) and plan joins from it.
type summary struct {
	added, removed map[string]int64 // by the name of a counter
	partitions     map[string]bool
}

func newSummary() summary {
	return summary{added: map[string]int64{}, removed: map[string]int64{}, partitions: map[string]bool{}}
}

func (s summary) add(files []iceberg.DataFile) {
	for _, f := range files {
		s.count(s.added, f)
	}
}

func (s summary) remove(f iceberg.DataFile) { s.count(s.removed, f) }

func (s summary) count(counts map[string]int64, f iceberg.DataFile) {
	s.partitions[datafile.PartitionKey(f)] = true
	counts["files-size"] += f.FileSizeBytes()
	switch f.ContentType() {
	case iceberg.EntryContentData:
		counts["data-files"]++
		counts["records"] += f.Count()
	case iceberg.EntryContentPosDeletes:
		counts["delete-files"]++
		counts["position-delete-files"]++
		counts["position-deletes"] += f.Count()
	case iceberg.EntryContentEqDeletes:
		counts["delete-files"]++
		counts["equality-delete-files"]++
		counts["equality-deletes"] += f.Count()
	}
}

// finish leaves out a total that the parent does not have.
func (s summary) finish(operation string, parent *catalog.Snapshot) map[string]string {
	out := map[string]string{"operation": operation, "changed-partition-count": strconv.Itoa(len(s.partitions))}
	for _, c := range counters {
		added, removed := s.added[c.name], s.removed[c.name]
		if added > 0 {
			out["added-"+c.name] = strconv.FormatInt(added, 10)
		}
		if removed > 0 {
			out[c.removal+c.name] = strconv.FormatInt(removed, 10)
		}
		var total int64
		var err error
		if parent != nil {
			total, err = strconv.ParseInt(parent.Summary["total-"+c.name], 10, 64)
		}
		total += added - removed
		if c.total && err == nil && total >= 0 {
			out["total-"+c.name] = strconv.FormatInt(total, 10)
		}
	}
	return out
}
