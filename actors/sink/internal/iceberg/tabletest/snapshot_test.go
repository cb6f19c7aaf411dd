package tabletest_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/tabletest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func manifests(t *testing.T, table *tabletest.Table) []iceberg.ManifestFile {
	return must(iceberg.ReadManifestList(bytes.NewReader(must(table.Files.ReadAll(t.Context(), table.Head().ManifestList)))))
}

// entries are those of the head, by the location of the file.
func entries(t *testing.T, table *tabletest.Table) map[string]iceberg.ManifestEntry {
	all := map[string]iceberg.ManifestEntry{}
	for _, m := range manifests(t, table) {
		for _, entry := range must(iceberg.ReadManifest(m, bytes.NewReader(must(table.Files.ReadAll(t.Context(), m.FilePath()))), false)) {
			all[entry.DataFile().FilePath()] = entry
		}
	}
	return all
}

func partitioned(t *testing.T, name string, source iceberg.Type, transform iceberg.Transform) *tabletest.Table {
	spec := iceberg.NewPartitionSpec(iceberg.PartitionField{SourceIDs: []int{2}, FieldID: 1000, Name: name, Transform: transform})
	return tabletest.New(t, spec, iceberg.NestedField{ID: 2, Name: "source", Type: source})
}

func remove(files ...iceberg.DataFile) snapshot.Edit {
	edit := snapshot.Edit{Operation: "delete", Remove: map[string]bool{}}
	for _, f := range files {
		edit.Remove[f.FilePath()] = true
	}
	return edit
}

func TestStagedFilesGetTheSequenceNumberOfTheAttemptThatWins(t *testing.T) {
	table, id := tabletest.New(t, *iceberg.UnpartitionedSpec), snapshot.NewID()
	f := table.Write(nil, 1, 2)
	var staged []snapshot.Staged
	state := must(json.Marshal(must(snapshot.Stage(t.Context(), table.Table, table.Target.Namer, id, []iceberg.DataFile{f}))))
	if err := json.Unmarshal(state, &staged); err != nil {
		t.Fatal(err)
	}
	edit := snapshot.Edit{ID: id, Operation: "append", Staged: staged}
	must(snapshot.Build(t.Context(), table.Table, table.Target.Namer, edit, time.Now())) // an attempt that loses
	table.Append(nil, 3)
	table.Commit(edit)

	entry := entries(t, table)[f.FilePath()]
	if entry.SequenceNum() != 2 || entry.SnapshotID() != id || len(entry.DataFile().LowerBoundValues()) != 1 {
		t.Errorf("the staged file has the sequence number %d, snapshot %d and bounds %v", entry.SequenceNum(), entry.SnapshotID(), entry.DataFile().LowerBoundValues())
	}
	if m := manifests(t, table)[0]; m.MinSequenceNum() != 2 || m.AddedRows() != 2 || m.Partitions() == nil {
		t.Errorf("the list says %+v; Redshift needs an empty list of partitions", m)
	}
	if files := must(snapshot.StagedFiles(t.Context(), table.Table, staged)); len(files) != 1 || files[0].FilePath() != f.FilePath() {
		t.Errorf("the staged files are %v", files)
	}
}

func TestAStagedManifestMustExistInTheTablesDirectory(t *testing.T) {
	table := tabletest.New(t, *iceberg.UnpartitionedSpec)
	good := must(snapshot.Stage(t.Context(), table.Table, table.Target.Namer, 1, []iceberg.DataFile{table.Write(nil, 1)}))[0]
	for _, bad := range []snapshot.Staged{
		{Name: "../metadata/" + good.Name}, {Name: "gone.avro"}, {}, {Name: good.Name, Length: good.Length + 1}, {Name: good.Name, SpecID: 7},
	} {
		edit := snapshot.Edit{ID: 1, Operation: "append", Staged: []snapshot.Staged{bad}}
		if _, err := snapshot.Build(t.Context(), table.Table, table.Target.Namer, edit, time.Now()); err == nil {
			t.Errorf("a snapshot was built of %+v", bad)
		}
	}
}

func TestRemovalKeepsSequenceNumbersAndTotals(t *testing.T) {
	table := tabletest.New(t, *iceberg.UnpartitionedSpec)
	kept, gone := table.Write(nil, 1, 2), table.Write(nil, 3)
	table.Commit(snapshot.Edit{Operation: "append", Add: []iceberg.DataFile{kept, gone}})
	first := table.Head().ID
	table.Delete(1)
	table.Commit(remove(gone))

	all := entries(t, table)
	if e := all[kept.FilePath()]; e.Status() != iceberg.EntryStatusEXISTING || e.SequenceNum() != 1 || *e.FileSequenceNum() != 1 || e.SnapshotID() != first {
		t.Errorf("the kept file has the entry %+v", e)
	}
	if e := all[gone.FilePath()]; e.Status() != iceberg.EntryStatusDELETED || e.SequenceNum() != 1 || e.SnapshotID() != table.Head().ID {
		t.Errorf("the removed file has the entry %+v", e)
	}
	_, deletes := table.Live()
	want := map[string]string{
		"operation": "delete", "changed-partition-count": "1", "deleted-data-files": "1", "deleted-records": "1",
		"removed-files-size": fmt.Sprint(gone.FileSizeBytes()), "total-files-size": fmt.Sprint(kept.FileSizeBytes() + deletes[0].FileSizeBytes()),
		"total-data-files": "1", "total-records": "2", "total-delete-files": "1", "total-position-deletes": "1", "total-equality-deletes": "0",
	}
	if got := table.Head().Summary; !maps.Equal(got, want) {
		t.Errorf("the summary is %v, want %v", got, want)
	}
	if _, err := snapshot.Build(t.Context(), table.Table, table.Target.Namer, remove(gone), time.Now()); !errors.Is(err, snapshot.ErrNotLive) {
		t.Errorf("removing a file again: %v, want ErrNotLive", err)
	}
	table.Commit(remove(kept, deletes[0]))
	table.Append(nil, 4)
	if left := manifests(t, table); len(left) != 1 {
		t.Errorf("%d manifests are left, want only the one with a live file", len(left))
	}
}

func TestPartitionValuesSurviveManifests(t *testing.T) {
	types, identity := iceberg.PrimitiveTypes, iceberg.IdentityTransform{}
	literal := func(text string, typ iceberg.Type) any { return must(iceberg.StringLiteral(text).To(typ)) }
	for _, c := range []struct {
		source    iceberg.Type
		transform iceberg.Transform
		values    []any
	}{
		{types.TimestampTz, iceberg.DayTransform{}, []any{int32(-1), iceberg.Date(20000), iceberg.Date(-800000), int32(math.MaxInt32)}},
		{types.Timestamp, iceberg.HourTransform{}, []any{int32(-1), iceberg.Int32Literal(5)}},
		{types.TimestampTz, identity, []any{iceberg.Timestamp(-1), int64(math.MaxInt64)}},
		{types.Time, identity, []any{iceberg.Time(1)}},
		{types.Bool, identity, []any{true, false}},
		{types.Int64, identity, []any{int64(-1), int32(1)}},
		{types.Float64, identity, []any{math.NaN(), float32(1.5), math.Inf(1), 0.0, math.Copysign(0, -1)}},
		{types.String, identity, []any{"", "a/1000=b", "é"}},
		{types.Binary, identity, []any{[]byte{}, []byte{0, 255}}},
		{iceberg.FixedTypeOf(2), identity, []any{[]byte{0, 255}}},
		{types.UUID, identity, []any{literal("f79c3e09-677c-4bbd-a479-3f349cb785e7", types.UUID)}},
		{iceberg.DecimalTypeOf(20, 2), identity, []any{literal("-1.28", iceberg.DecimalTypeOf(20, 2)), literal("0.00", iceberg.DecimalTypeOf(20, 2))}},
	} {
		t.Run(fmt.Sprint(c.transform, " of ", c.source), func(t *testing.T) {
			table := partitioned(t, "1st größe.day", c.source, c.transform)
			files, keys := []iceberg.DataFile{table.Write(nil, 0)}, map[string]bool{}
			for _, v := range c.values {
				files = append(files, table.Write(map[int]any{1000: v}, 0))
			}
			extra := table.Write(nil, 0)
			table.Commit(snapshot.Edit{Operation: "append", Add: append(files, extra)})
			table.Commit(remove(extra)) // which writes what was read
			listed, _ := table.Live()
			for i, f := range files {
				key := datafile.PartitionKey(f)
				again := table.Write(listed[i].Partition(), 0)
				table.Commit(snapshot.Edit{Operation: "append", Add: []iceberg.DataFile{again}})
				if keys[key] || datafile.PartitionKey(listed[i]) != key || datafile.PartitionKey(again) != key {
					t.Errorf("%#v with the key %s comes back as %#v with %s", f.Partition(), key, listed[i].Partition(), datafile.PartitionKey(listed[i]))
				}
				keys[key] = true
			}
		})
	}
}

func TestTheListBoundsThePartitionsOfAStagedManifest(t *testing.T) {
	table := partitioned(t, "p", iceberg.PrimitiveTypes.Float32, iceberg.IdentityTransform{})
	var files []iceberg.DataFile
	for _, v := range []any{nil, float32(math.NaN()), float32(2), float32(-2)} {
		files = append(files, table.Write(map[int]any{1000: v}, 0))
	}
	table.Commit(snapshot.Edit{ID: 1, Operation: "append", Staged: must(snapshot.Stage(t.Context(), table.Table, table.Target.Namer, 1, files))})
	got := manifests(t, table)[0].Partitions()[0]
	if !got.ContainsNull || !*got.ContainsNaN || string(*got.LowerBound) != "\x00\x00\x00\xc0" || string(*got.UpperBound) != "\x00\x00\x00\x40" {
		t.Errorf("the summary is %s", must(json.Marshal(got)))
	}
}

func TestPartitionValuesOutliveTheirSourceColumn(t *testing.T) {
	table := partitioned(t, "p", iceberg.PrimitiveTypes.String, iceberg.IdentityTransform{})
	kept, gone := table.Write(map[int]any{1000: "a"}, 1), table.Write(map[int]any{1000: "b"}, 2)
	table.Commit(snapshot.Edit{Operation: "append", Add: []iceberg.DataFile{kept, gone}})
	table.Change(catalog.Change{Schema: iceberg.NewSchema(1, tabletest.ID)})
	table.Commit(remove(gone))
	if data, _ := table.Live(); data[0].Partition()[1000] != "a" {
		t.Errorf("the partition has become %v", data[0].Partition())
	}
}

type countingFiles struct {
	storage.Files
	reads int
}

func (c *countingFiles) ReadAll(ctx context.Context, location string) ([]byte, error) {
	c.reads++
	return c.Files.ReadAll(ctx, location)
}

func TestListingAgainReadsOnlyWhatIsNew(t *testing.T) {
	table, lister := tabletest.New(t, *iceberg.UnpartitionedSpec), &snapshot.Lister{}
	for id := range int64(5) {
		table.Append(nil, id)
		counted, files := *table.Table, &countingFiles{Files: table.Files}
		counted.Files = files
		for range 2 {
			if data, _, err := lister.Live(t.Context(), &counted); err != nil || len(data) != int(id)+1 || files.reads != 2 {
				t.Fatalf("listed %d files with %d reads, %v; want %d with a list and a manifest", len(data), files.reads, err, id+1)
			}
		}
	}
}

// commitStaged does to a copy of the table's metadata what the sink and a catalog would.
func commitStaged(ctx context.Context, table *catalog.Table, names datafile.Namer, f iceberg.DataFile) {
	edit := snapshot.Edit{ID: snapshot.NewID(), Operation: "append", MergeManifests: true}
	edit.Staged = must(snapshot.Stage(ctx, table, names, edit.ID, []iceberg.DataFile{f}))
	s, err := snapshot.Build(ctx, table, names, edit, time.Now())
	table.Snapshots = []catalog.Snapshot{*must(s, err)}
	table.Refs = map[string]catalog.Ref{catalog.MainBranch: {SnapshotID: s.ID}}
	table.LastSequenceNumber++
}

func TestMergingKeepsManifestsFewAndCommitsCheap(t *testing.T) {
	tier.Medium(t)
	const commits = 150
	table := tabletest.New(t, *iceberg.UnpartitionedSpec)
	files := &countingFiles{Files: table.Files}
	table.Files = files
	var written []iceberg.DataFile
	for id := range int64(commits) {
		written = append(written, table.Write(nil, id))
		commitStaged(t.Context(), table.Table, table.Target.Namer, written[id])
	}
	// A commit reads the staged manifest and the list, and a merge reads each manifest once.
	if reads, left := files.reads, len(manifests(t, table)); reads > commits*7/2 || left > 24 {
		t.Errorf("%d commits made %d reads and left %d manifests", commits, reads, left)
	}
	all := entries(t, table)
	for i, f := range written {
		if got := all[f.FilePath()].SequenceNum(); got != int64(i)+1 {
			t.Errorf("the file of commit %d has the sequence number %d", i+1, got)
		}
	}
}

// BenchmarkCommit shows the amortised cost for a table that gets as many commits as -benchtime says.
func BenchmarkCommit(b *testing.B) {
	table := tabletest.New(b, *iceberg.UnpartitionedSpec)
	f := table.Write(nil, 1)
	b.ReportAllocs()
	for b.Loop() {
		commitStaged(b.Context(), table.Table, table.Target.Namer, f)
	}
}
