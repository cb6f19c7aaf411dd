package snapshot

import (
	"context"
	"fmt"
	"path"
	"regexp"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
)

// Staged is a manifest of new data files that no snapshot has yet. It has no sequence number,
// so any number of attempts to commit can use it, on any node.
type Staged struct {
	Name   string `json:"name"` // within LOCATION/metadata
	Length int64  `json:"length"`
	SpecID int    `json:"spec"`
}

// stagedName keeps a name from stored state inside the table's directory.
var stagedName = regexp.MustCompile(`^\w[\w.-]{0,200}\.avro$`)

// Stage writes a manifest for each spec of the data files, for the snapshot with this id.
func Stage(ctx context.Context, t *catalog.Table, names datafile.Namer, id int64, files []iceberg.DataFile) ([]Staged, error) {
	var staged []Staged
	for _, group := range groupBy(files, kindOfFile) {
		w, err := manifestOfNew(t, id, group)
		if err != nil {
			return nil, err
		}
		m, err := w.upload(ctx, t, names.Metadata(manifestSuffix))
		if err != nil {
			return nil, err
		}
		staged = append(staged, Staged{Name: path.Base(m.FilePath()), Length: m.Length(), SpecID: int(m.PartitionSpecID())})
	}
	return staged, nil
}

// StagedFiles reads what Stage was given.
func StagedFiles(ctx context.Context, t *catalog.Table, staged []Staged) ([]iceberg.DataFile, error) {
	var all []iceberg.DataFile
	for _, s := range staged {
		files, err := s.read(ctx, t)
		if err != nil {
			return nil, err
		}
		all = append(all, files...)
	}
	return all, nil
}

// Location is where the manifest lies in t.
func (s Staged) Location(t *catalog.Table) string { return t.Location + "/metadata/" + s.Name }

// read returns at least one file.
func (s Staged) read(ctx context.Context, t *catalog.Table) (files []iceberg.DataFile, err error) {
	if !stagedName.MatchString(s.Name) {
		return nil, fmt.Errorf("the sink's state is damaged: %.100q is not the name of a manifest", s.Name)
	}
	m := iceberg.NewManifestFile(formatVersion, s.Location(t), s.Length, int32(s.SpecID), 0)
	err = readManifest(ctx, t, m.Build(), true, func(entry iceberg.ManifestEntry) error {
		files = append(files, entry.DataFile())
		return nil
	})
	if err == nil && len(files) == 0 {
		err = fmt.Errorf("the staged manifest %s has no files", s.Location(t))
	}
	return files, err
}
