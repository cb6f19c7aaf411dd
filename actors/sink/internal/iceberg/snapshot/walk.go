package snapshot

import (
	"context"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
)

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
