package snapshot

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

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

// withSoundBounds corrects the partition bounds that iceberg-go would write for a manifest, and with
// which readers would skip it. An empty string or binary becomes no bound, and -0 and +0 count as equal.
func withSoundBounds(t *catalog.Table, m iceberg.ManifestFile) iceberg.ManifestFile {
	summaries := m.Partitions()
	if len(summaries) == 0 {
		return m
	}
	var fields []iceberg.NestedField
	if spec := t.Spec(int(m.PartitionSpecID())); schemaFor(t, spec) != nil {
		fields = spec.PartitionType(schemaFor(t, spec)).FieldList
	}
	for i, s := range summaries {
		isFloat := i < len(fields) && (fields[i].Type.Equals(iceberg.PrimitiveTypes.Float32) || fields[i].Type.Equals(iceberg.PrimitiveTypes.Float64))
		correctBound(s.LowerBound, isFloat, signBit)
		correctBound(s.UpperBound, isFloat, 0)
	}
	return iceberg.NewManifestFile(m.Version(), m.FilePath(), m.Length(), m.PartitionSpecID(), m.SnapshotID()).
		Content(m.ManifestContent()).SequenceNum(m.SequenceNum(), m.MinSequenceNum()).KeyMetadata(m.KeyMetadata()).
		AddedFiles(m.AddedDataFiles()).ExistingFiles(m.ExistingDataFiles()).DeletedFiles(m.DeletedDataFiles()).
		AddedRows(m.AddedRows()).ExistingRows(m.ExistingRows()).DeletedRows(m.DeletedRows()).
		Partitions(summaries).Build()
}

// signBit is in the last byte of a floating-point bound.
const signBit = 0x80

// correctBound gives a zero this sign. bound may be nil.
func correctBound(bound *[]byte, isFloat bool, sign byte) {
	switch {
	case bound == nil:
	case len(*bound) == 0:
		*bound = []byte{} // the Avro encoder takes a nil slice for null
	case isFloat:
		if last := len(*bound) - 1; (*bound)[last]&^signBit == 0 && bytes.Count((*bound)[:last], []byte{0}) == last {
			(*bound)[last] = sign
		}
	}
}

// A manifest's Avro schema has the names of the partition fields, and iceberg-go takes only those that Avro allows.

// withAvroNames escapes what Avro does not allow in the name of a field. Readers go by the field id.
func withAvroNames(spec *iceberg.PartitionSpec) iceberg.PartitionSpec {
	var fields []iceberg.PartitionField
	for _, field := range spec.Fields() {
		var name strings.Builder
		for i, r := range field.Name {
			switch digit := '0' <= r && r <= '9'; {
			case digit && i == 0:
				fmt.Fprintf(&name, "_%c", r)
			case digit, r == '_', 'a' <= r && r <= 'z', 'A' <= r && r <= 'Z':
				name.WriteRune(r)
			default:
				fmt.Fprintf(&name, "_x%X", r)
			}
		}
		field.Name = name.String()
		fields = append(fields, field)
	}
	return iceberg.NewPartitionSpecID(spec.ID(), fields...)
}

// withASCIISchema escapes the letters beyond ASCII that Java leaves in the names of an Avro file's schema.
func withASCIISchema(file []byte) []byte {
	const key = "\x16avro.schema" // in the header's map, with its length
	before, rest, _ := bytes.Cut(file, []byte(key))
	length, n := binary.Varint(rest)
	if n <= 0 || length < 0 || length > int64(len(rest)-n) {
		return file
	}
	schema, after := rest[n:][:length], rest[n:][length:]
	if utf8.RuneCount(schema) == len(schema) {
		return file
	}
	var escaped []byte
	for _, r := range string(schema) {
		if r < utf8.RuneSelf {
			escaped = append(escaped, byte(r))
		} else {
			escaped = fmt.Appendf(escaped, "_x%X", r)
		}
	}
	return slices.Concat(before, binary.AppendVarint([]byte(key), int64(len(escaped))), escaped, after)
}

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
