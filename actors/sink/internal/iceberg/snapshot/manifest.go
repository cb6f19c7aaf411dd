package snapshot

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
)

const formatVersion = 2

// kind is what the files of one manifest have in common.
type kind struct {
	specID  int
	content iceberg.ManifestContent
}

func kindOfManifest(m iceberg.ManifestFile) kind {
	return kind{int(m.PartitionSpecID()), m.ManifestContent()}
}

func kindOfFile(f iceberg.DataFile) kind {
	if f.ContentType() == iceberg.EntryContentData {
		return kind{int(f.SpecID()), iceberg.ManifestContentData}
	}
	return kind{int(f.SpecID()), iceberg.ManifestContentDeletes}
}

// groupBy keeps the order of the groups and within them.
func groupBy[T any](items []T, kindOf func(T) kind) [][]T {
	var groups [][]T
	index := map[kind]int{}
	for _, item := range items {
		k := kindOf(item)
		if _, known := index[k]; !known {
			index[k] = len(groups)
			groups = append(groups, nil)
		}
		groups[index[k]] = append(groups[index[k]], item)
	}
	return groups
}

// readList returns the manifests of a snapshot, which may be nil.
func readList(ctx context.Context, t *catalog.Table, s *catalog.Snapshot) ([]iceberg.ManifestFile, error) {
	if s == nil {
		return nil, nil
	}
	if s.ManifestList == "" {
		return nil, fmt.Errorf("snapshot %d has no manifest list: commit to the table once with a current engine", s.ID)
	}
	content, err := t.Files.ReadAll(ctx, s.ManifestList)
	if err != nil {
		return nil, fmt.Errorf("read the manifest list: %w", err)
	}
	manifests, err := iceberg.ReadManifestList(bytes.NewReader(content))
	if err != nil {
		return nil, fmt.Errorf("read the manifest list %s: %w", s.ManifestList, err)
	}
	return manifests, nil
}

// readManifest visits the live entries, with what they inherit filled in. Only entries
// that were read with their metrics can be written again.
func readManifest(ctx context.Context, t *catalog.Table, m iceberg.ManifestFile, metrics bool, visit func(iceberg.ManifestEntry) error) error {
	return readEntries(ctx, t, m, metrics, func(entry iceberg.ManifestEntry) error {
		if entry.Status() == iceberg.EntryStatusDELETED {
			return nil
		}
		return visit(entry)
	})
}

// readEntries is readManifest with the deleted entries too.
func readEntries(ctx context.Context, t *catalog.Table, m iceberg.ManifestFile, metrics bool, visit func(iceberg.ManifestEntry) error) error {
	reader, err := openManifest(ctx, t, m, metrics)
	if err != nil {
		return fmt.Errorf("read the manifest %s: %w", m.FilePath(), err)
	}
	defer func() { _ = reader.Close() }()
	for {
		entry, err := reader.ReadEntry()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return fmt.Errorf("read the manifest %s: %w", m.FilePath(), err)
		}
		if err := visit(entry); err != nil {
			return err
		}
	}
}

func openManifest(ctx context.Context, t *catalog.Table, m iceberg.ManifestFile, metrics bool) (_ *iceberg.ManifestReader, err error) {
	content, err := t.Files.ReadAll(ctx, m.FilePath())
	if err != nil {
		return nil, err
	}
	if int64(len(content)) < m.Length() { // an Avro file that ends after a block looks whole
		return nil, fmt.Errorf("it has only %d of %d bytes", len(content), m.Length())
	}
	content = withASCIISchema(content)
	defer func() {
		if recover() != nil { // iceberg-go assumes that the fields exist
			err = errors.New("its Avro schema is not that of a manifest")
		}
	}()
	if metrics {
		return iceberg.NewManifestReader(m, bytes.NewReader(content))
	}
	return iceberg.NewManifestReaderWithProjection(m, bytes.NewReader(content), iceberg.ManifestEntryProjection{})
}

// manifestWriter builds a manifest in memory.
type manifestWriter struct {
	*iceberg.ManifestWriter
	content bytes.Buffer
}

func newManifestWriter(t *catalog.Table, k kind, snapshotID int64) (*manifestWriter, error) {
	spec := t.Spec(k.specID)
	schema := schemaFor(t, spec)
	if schema == nil {
		return nil, fmt.Errorf("partition spec %d is %w: the table no longer has it or its columns", k.specID, datafile.ErrUnsupported)
	}
	w := &manifestWriter{}
	var err error
	w.ManifestWriter, err = iceberg.NewManifestWriter(formatVersion, &w.content, withAvroNames(spec), schema, snapshotID,
		iceberg.WithManifestWriterContent(k.content))
	if err != nil {
		return nil, fmt.Errorf("partition spec %d is %w: %w", k.specID, datafile.ErrUnsupported, err)
	}
	return w, nil
}

// manifestOfNew returns a manifest that adds files of one kind. They inherit their sequence numbers.
func manifestOfNew(t *catalog.Table, snapshotID int64, files []iceberg.DataFile) (*manifestWriter, error) {
	w, err := newManifestWriter(t, kindOfFile(files[0]), snapshotID)
	if err != nil {
		return nil, err
	}
	for _, f := range files {
		if err := w.Add(iceberg.NewManifestEntry(iceberg.EntryStatusADDED, &snapshotID, nil, nil, f)); err != nil {
			return nil, fmt.Errorf("add %s to a manifest: %w", f.FilePath(), err)
		}
	}
	return w, nil
}

// upload fails with iceberg.ErrEmptyManifest if there is no entry.
func (w *manifestWriter) upload(ctx context.Context, t *catalog.Table, location string) (iceberg.ManifestFile, error) {
	if err := w.Close(); err != nil {
		return nil, err
	}
	m, err := w.ToManifestFile(location, int64(w.content.Len()))
	if err == nil {
		err = create(ctx, t, location, w.content.Bytes())
	}
	if err != nil {
		return nil, fmt.Errorf("write a manifest: %w", err)
	}
	return m, nil
}

func create(ctx context.Context, t *catalog.Table, location string, content []byte) error {
	return t.Files.Create(ctx, location, io.NewSectionReader(bytes.NewReader(content), 0, int64(len(content))))
}

// schemaFor returns the newest schema that has the source columns of a spec, or nil. With any other,
// iceberg-go would write null for the partition values, and delete files would lose their data files.
func schemaFor(t *catalog.Table, spec *iceberg.PartitionSpec) *iceberg.Schema {
	if spec == nil {
		return nil
	}
	for _, schema := range slices.Backward(append(slices.Clone(t.Schemas), t.Schema())) {
		if schema != nil && hasSources(schema, spec) {
			return schema
		}
	}
	return nil
}

func hasSources(schema *iceberg.Schema, spec *iceberg.PartitionSpec) bool {
	for _, field := range spec.Fields() {
		if _, found := schema.FindTypeByID(field.SourceID()); !found {
			return false
		}
	}
	return true
}
