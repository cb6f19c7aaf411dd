package snapshot

import (
	"context"
	"fmt"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
)

// maxCachedFiles bounds a Lister to about 60 MB. The manifests beyond it are read each time.
const maxCachedFiles = 250_000

// Lister lists the files of one table. It caches the manifests of the last snapshot that it has listed,
// so after a commit it reads only new ones. The zero value works. It is not safe for concurrent use.
type Lister struct {
	list      string // the location of the manifest list that has manifests
	manifests []iceberg.ManifestFile
	cache     map[string][]listed // by the location of the manifest
}

// listed is a live file, in a sixth of the memory that iceberg-go takes for it.
type listed struct {
	*shared
	location   string
	rows, size int64
	snapshotID int64
	sequence   int64
}

// shared is a file without a location, which stands for all of a manifest with its partition, content and format.
type shared struct {
	iceberg.DataFile
	partitionKey string
}

func (f *listed) FilePath() string     { return f.location }
func (f *listed) Count() int64         { return f.rows }
func (f *listed) FileSizeBytes() int64 { return f.size }
func (f *listed) PartitionKey() string { return f.partitionKey }

var _ datafile.Keyed = (*listed)(nil)

// AddedBy returns the id of the snapshot that added a file from a Lister, and 0 for any other.
func AddedBy(f iceberg.DataFile) int64 {
	if f, ok := f.(*listed); ok {
		return f.snapshotID
	}
	return 0
}

// SequenceNumber returns that of the snapshot that added a file from a Lister.
func SequenceNumber(f iceberg.DataFile) int64 { return f.(*listed).sequence }

// sequenceOf falls back on the data sequence number, which a compaction may have taken from its inputs.
func sequenceOf(entry iceberg.ManifestEntry) int64 {
	if number := entry.FileSequenceNum(); number != nil {
		return *number
	}
	return entry.SequenceNum()
}

// Live returns the files of t's head. They have only their location, content, format, spec, partition,
// record count and size, and cannot be added to a snapshot.
func (l *Lister) Live(ctx context.Context, t *catalog.Table) (data, deletes []iceberg.DataFile, err error) {
	head := t.Head()
	if head == nil {
		return nil, nil, nil
	}
	if l.list == "" || l.list != head.ManifestList {
		manifests, err := readList(ctx, t, head)
		if err != nil {
			return nil, nil, err
		}
		l.list, l.manifests = head.ManifestList, manifests
	}
	cache, cached := map[string][]listed{}, 0
	for _, m := range l.manifests {
		files, err := l.files(ctx, t, m)
		if err != nil {
			return nil, nil, err
		}
		if cached+len(files) <= maxCachedFiles {
			cache[m.FilePath()] = files
			cached += len(files)
		}
		for i := range files {
			if m.ManifestContent() == iceberg.ManifestContentData {
				data = append(data, &files[i])
			} else {
				deletes = append(deletes, &files[i])
			}
		}
	}
	l.cache = cache
	return data, deletes, nil
}

// files returns the live files of a manifest, from the cache if it has them.
func (l *Lister) files(ctx context.Context, t *catalog.Table, m iceberg.ManifestFile) ([]listed, error) {
	files, cached := l.cache[m.FilePath()]
	if cached {
		return files, nil
	}
	type sharing struct {
		partitionKey string
		content      iceberg.ManifestEntryContent
		format       iceberg.FileFormat
	}
	all := map[sharing]*shared{}
	spec := iceberg.NewPartitionSpecID(int(m.PartitionSpecID()))
	err := readManifest(ctx, t, m, false, func(entry iceberg.ManifestEntry) error {
		f := entry.DataFile()
		key := sharing{datafile.PartitionKey(f), f.ContentType(), iceberg.FileFormat(strings.ToUpper(string(f.FileFormat())))}
		if all[key] == nil {
			blank, err := iceberg.NewDataFileBuilder(spec, key.content, "-", key.format, f.Partition(), nil, nil, 0, 0)
			if err != nil {
				return fmt.Errorf("list %s: %w", f.FilePath(), err)
			}
			all[key] = &shared{blank.Build(), key.partitionKey}
		}
		files = append(files, listed{all[key], f.FilePath(), f.Count(), f.FileSizeBytes(), entry.SnapshotID(), sequenceOf(entry)})
		return nil
	})
	return files, err
}

// Needed visits every file that any snapshot of t needs, some more than once.
func Needed(ctx context.Context, t *catalog.Table, visit func(location string)) error {
	read := map[string]bool{}
	for i := range t.Snapshots {
		visit(t.Snapshots[i].ManifestList)
		manifests, err := readList(ctx, t, &t.Snapshots[i])
		if err != nil {
			return err
		}
		for _, m := range manifests {
			if read[m.FilePath()] {
				continue
			}
			read[m.FilePath()] = true
			visit(m.FilePath())
			err := readManifest(ctx, t, m, false, func(entry iceberg.ManifestEntry) error {
				visit(entry.DataFile().FilePath())
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// Released visits the files that may not be needed after a snapshot has expired: its manifest list, its manifests, and
// what it has removed. What it has added counts only if it is abandoned, since otherwise a descendant removes that.
func Released(ctx context.Context, t *catalog.Table, s *catalog.Snapshot, abandoned bool, visit func(location string)) error {
	visit(s.ManifestList)
	manifests, err := readList(ctx, t, s)
	for _, m := range manifests {
		visit(m.FilePath())
		if err == nil && m.SnapshotID() == s.ID && (abandoned || m.DeletedDataFiles() != 0) {
			err = readEntries(ctx, t, m, false, func(entry iceberg.ManifestEntry) error {
				if entry.Status() == iceberg.EntryStatusDELETED || abandoned && entry.Status() == iceberg.EntryStatusADDED {
					visit(entry.DataFile().FilePath())
				}
				return nil
			})
		}
	}
	return err
}
