package maintain_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/iceberg-go"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/tabletest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// compacted is a table with a Rewriter, whose commits can be disturbed.
type compacted struct {
	*tabletest.Table
	rewriter maintain.Rewriter
	commits  disturbedCommits
	log      bytes.Buffer
	t        testing.TB
}

type disturbedCommits struct {
	catalog.Catalog
	before     func() // the next commit
	loseAnswer bool
}

func (d *disturbedCommits) Commit(ctx context.Context, base *catalog.Table, change catalog.Change) (*catalog.Table, error) {
	if before := d.before; before != nil {
		d.before = nil
		before()
	}
	t, err := d.Catalog.Commit(ctx, base, change)
	if d.loseAnswer {
		return nil, errors.New("no answer")
	}
	return t, err
}

func compacting(t testing.TB, table *tabletest.Table) *compacted {
	c := &compacted{Table: table, commits: disturbedCommits{Catalog: table.Catalog}, t: t}
	c.rewriter = maintain.Rewriter{Catalog: &c.commits, Target: table.Target, Log: slog.New(slog.NewTextHandler(&c.log, nil))}
	c.rewriter.Target.Namer.Prefix = "sluice-rewriter-"
	return c
}

// threeFiles has the ids 1 to 6.
func threeFiles(t *testing.T) *compacted {
	c := compacting(t, tabletest.New(t, *iceberg.UnpartitionedSpec))
	for id := int64(1); id < 6; id += 2 {
		c.Append(nil, id, id+1)
	}
	return c
}

func (c *compacted) step(idle time.Duration) (more bool, err error) {
	c.Table.Table, more, err = c.rewriter.Step(c.t.Context(), c.Table.Table, time.Now().Add(idle))
	return more, err
}

func (c *compacted) finish(idle time.Duration) {
	c.t.Helper()
	for range 100 {
		more, err := c.step(idle)
		if err != nil {
			c.t.Fatal(err)
		}
		if !more {
			return
		}
	}
	c.t.Fatal("the rewrites do not end")
}

// settle also does what waits for an idle partition.
func (c *compacted) settle() {
	c.t.Helper()
	c.finish(2 * time.Hour)
}

func (c *compacted) want(dataFiles, deleteFiles int, ids ...int64) {
	c.t.Helper()
	if data, deletes := c.Live(); len(data) != dataFiles || len(deletes) != deleteFiles || !slices.Equal(c.IDs(), ids) {
		c.t.Errorf("the table has %d data files, %d delete files and the ids %v; want %d, %d and %v", len(data), len(deletes), c.IDs(), dataFiles, deleteFiles, ids)
	}
}

// outputs counts the data files that the Rewriter has left. Manifests are left to the Cleaner.
func (c *compacted) outputs() (n int) {
	_ = c.Files.List(c.t.Context(), c.Location+"/data", func(name string) error {
		if _, own := c.rewriter.Target.Namer.Time(name); own {
			n++
		}
		return nil
	})
	return n
}

func TestSmallFilesAreMergedOnceThePartitionHasSettled(t *testing.T) {
	c := threeFiles(t)
	c.finish(0)
	c.want(3, 0, 1, 2, 3, 4, 5, 6)
	c.settle()
	c.want(1, 0, 1, 2, 3, 4, 5, 6)
	if operation := c.Head().Summary["operation"]; operation != "replace" {
		t.Errorf("the operation is %q", operation)
	}
}

func TestDeletedRowsAndTheirDeleteFilesGo(t *testing.T) {
	c := threeFiles(t)
	c.Delete(1, 2)
	c.finish(0)
	c.want(2, 0, 3, 4, 5, 6)
	c.Delete(3)
	c.finish(0)
	c.want(2, 0, 4, 5, 6)
}

func TestDeleteFilesAreMerged(t *testing.T) {
	c := compacting(t, tabletest.New(t, *iceberg.UnpartitionedSpec))
	var ids []int64
	for id := range int64(40) {
		ids = append(ids, id)
	}
	c.Append(nil, ids...)
	for _, id := range ids[:10] {
		c.Delete(id)
	}
	c.finish(0)
	c.want(1, 1, ids[10:]...)
}

func TestARewriteIsCommittedAfterAnotherWritersAppend(t *testing.T) {
	c := threeFiles(t)
	c.commits.before = func() { c.Append(nil, 7) }
	if more, err := c.step(2 * time.Hour); err != nil || !more {
		t.Fatalf("step: %t, %v", more, err)
	}
	c.want(2, 0, 1, 2, 3, 4, 5, 6, 7)
}

func TestARewriteIsAbandonedWhenItsInputsChange(t *testing.T) {
	for name, disturb := range map[string]func(*compacted){
		"deleted rows": func(c *compacted) { c.Delete(3) },
		"a removed file": func(c *compacted) {
			data, _ := c.Live()
			c.Commit(snapshot.Edit{Operation: "delete", Remove: map[string]bool{data[0].FilePath(): true}})
		},
		"another schema": func(c *compacted) {
			c.Change(catalog.Change{Schema: iceberg.NewSchema(1, tabletest.ID, iceberg.NestedField{ID: 2, Name: "b", Type: tabletest.ID.Type})})
			c.Append(nil, 7)
		},
	} {
		c := threeFiles(t)
		var head int64
		c.commits.before = func() {
			disturb(c)
			head = c.Head().ID
		}
		if more, err := c.step(2 * time.Hour); err != nil || more || c.Head().ID != head || c.outputs() > 0 {
			t.Errorf("after %s: more %t, %v; committed: %t; %d files left", name, more, err, c.Head().ID != head, c.outputs())
		}
	}
}

func TestNothingIsDeletedAfterALostAnswer(t *testing.T) {
	c := threeFiles(t)
	c.commits.loseAnswer = true
	_, err := c.step(2 * time.Hour)
	if err == nil {
		t.Fatal("a lost answer is no error")
	}
	if c.Table.Table, err = c.Catalog.Load(t.Context(), c.Name); err != nil {
		t.Fatal(err)
	}
	c.want(1, 0, 1, 2, 3, 4, 5, 6)
}

func TestOutputsThatMayBeTakenForOrphansAreNotCommitted(t *testing.T) {
	// zstd's coders have channels, which must not leave the bubble. The first read makes the shared
	// decoder, and two collections empty the pool of encoders.
	threeFiles(t).IDs()
	defer runtime.GC()
	defer runtime.GC()
	synctest.Test(t, func(t *testing.T) {
		c := threeFiles(t)
		c.commits.before = func() {
			c.Append(nil, 7)
			<-time.After(31 * time.Minute)
		}
		if _, err := c.step(2 * time.Hour); err == nil || c.outputs() > 0 {
			t.Errorf("a slow rewrite gives %v and leaves %d files", err, c.outputs())
		}
		c.want(4, 0, 1, 2, 3, 4, 5, 6, 7)
	})
}

func TestUnreadableFilesAreLeftAloneAndLoggedOnce(t *testing.T) {
	c := threeFiles(t)
	for id := range int64(2) {
		f := c.Append(nil, id)
		if err := os.WriteFile(strings.TrimPrefix(f.FilePath(), "file://"), make([]byte, f.FileSizeBytes()), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.settle()
	c.settle()
	if data, _ := c.Live(); len(data) != 3 || strings.Count(c.log.String(), "WARN") != 1 {
		t.Errorf("%d files are left, want the two unreadable ones and one more; the log has:\n%s", len(data), &c.log)
	}
}

func bucketed(t testing.TB) *compacted {
	field := iceberg.PartitionField{SourceIDs: []int{1}, FieldID: 1000, Name: "bucket", Transform: iceberg.BucketTransform{NumBuckets: 1000}}
	return compacting(t, tabletest.New(t, iceberg.NewPartitionSpec(field)))
}

func inBucket(n int) map[int]any { return map[int]any{1000: int32(n)} }

func (c *compacted) describe(content iceberg.ManifestEntryContent, name string, bucket int, size int64) *iceberg.DataFileBuilder {
	f, err := iceberg.NewDataFileBuilder(*c.Spec(0), content, c.Location+"/data/"+name, iceberg.ParquetFile, inBucket(bucket), nil, nil, 1, size)
	if err != nil {
		c.t.Fatal(err)
	}
	return f
}

func TestAPartitionWithEqualityDeletesIsLeftAlone(t *testing.T) {
	c := bucketed(t)
	for id := range 4 {
		c.Append(inBucket(id%2), int64(id))
	}
	c.Commit(snapshot.Edit{Operation: "delete", Add: []iceberg.DataFile{c.describe(iceberg.EntryContentEqDeletes, "e", 0, 1).EqualityFieldIDs([]int{1}).Build()}})
	c.settle()
	data, deletes := c.Live()
	if data = slices.DeleteFunc(data, func(f iceberg.DataFile) bool { return f.Partition()[1000] != int32(0) }); len(data) != 2 || len(deletes) != 1 {
		t.Errorf("%d data files and %d delete files are left in it", len(data), len(deletes))
	}
	if c.Head().Summary["operation"] != "replace" {
		t.Error("the other partition was not compacted")
	}
}

func TestFilesThatLackTheirIdentityPartitionColumnAreLeftAlone(t *testing.T) {
	field := iceberg.PartitionField{SourceIDs: []int{2}, FieldID: 1000, Name: "p", Transform: iceberg.IdentityTransform{}}
	c := compacting(t, tabletest.New(t, iceberg.NewPartitionSpec(field), iceberg.NestedField{ID: 2, Name: "p", Type: iceberg.PrimitiveTypes.Int32}))
	c.Append(inBucket(5), 1)
	c.Append(inBucket(5), 2)
	c.settle()
	c.want(2, 0, 1, 2)
}

func TestTheTablesSortOrderAndFileSizeAreRespected(t *testing.T) {
	c := threeFiles(t)
	c.DefaultSortOrderID = 1
	c.settle()
	c.DefaultSortOrderID = 0
	c.Change(catalog.Change{Properties: map[string]string{"write.target-file-size-bytes": "100"}})
	c.settle()
	c.want(3, 0, 1, 2, 3, 4, 5, 6)
}

func TestNoHistoryOfRewritesChangesTheRows(t *testing.T) {
	tier.Long(t)
	rapid.Check(t, func(r *rapid.T) {
		c := bucketed(t)
		var want []int64
		var next int64
		change := func() {
			if len(want) > 0 && rapid.IntRange(0, 2).Draw(r, "delete") == 0 {
				gone := rapid.SliceOfN(rapid.SampledFrom(want), 1, 4).Draw(r, "ids")
				c.Delete(gone...)
				want = slices.DeleteFunc(want, func(id int64) bool { return slices.Contains(gone, id) })
				return
			}
			first := len(want)
			for range rapid.IntRange(1, 12).Draw(r, "rows") {
				want = append(want, next)
				next++
			}
			c.Append(inBucket(rapid.IntRange(0, 1).Draw(r, "bucket")), want[first:]...)
		}
		for range rapid.IntRange(1, 12).Draw(r, "steps") {
			change()
			if rapid.Bool().Draw(r, "race") {
				c.commits.before = change
			}
			if _, err := c.step(time.Duration(rapid.IntRange(0, 1).Draw(r, "idle")) * 2 * time.Hour); err != nil {
				r.Fatal(err)
			}
			c.commits.before = nil
			if got := c.IDs(); !slices.Equal(got, want) {
				r.Fatalf("the ids are %v, want %v", got, want)
			}
		}
	})
}

// BenchmarkIdleStep has 100,000 large files in 1,000 partitions.
func BenchmarkIdleStep(b *testing.B) {
	c := bucketed(b)
	for commit := range 10 {
		edit := snapshot.Edit{Operation: "append"}
		for i := range 10_000 {
			edit.Add = append(edit.Add, c.describe(iceberg.EntryContentData, strconv.Itoa(commit*10_000+i), i%1000, 100<<20).Build())
		}
		c.Commit(edit)
	}
	c.finish(0)
	b.ReportAllocs()
	for b.Loop() {
		c.finish(0)
	}
}
