package maintain_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/maintain"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
)

// cleaned is a table in a directory with its Cleaner, which keeps one snapshot.
type cleaned struct {
	testing.TB
	catalog.Catalog
	table   *catalog.Table
	cleaner *maintain.Cleaner
	// intercept, if set, handles the Cleaner's commits.
	intercept func(commit func()) error
}

func newCleaned(t testing.TB, properties map[string]string) *cleaned {
	c := &cleaned{TB: t}
	var err error
	c.Catalog, err = catalog.Open(catalog.Config{Warehouse: t.TempDir()})
	c.must(err)
	schema := iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "id", Type: iceberg.PrimitiveTypes.Int64})
	c.table, err = c.Create(t.Context(), "t", schema, iceberg.NewPartitionSpec(), properties)
	c.must(err)
	c.restart()
	return c
}

func withCleaned(t *testing.T, properties map[string]string, test func(*cleaned)) {
	synctest.Test(t, func(t *testing.T) { test(newCleaned(t, properties)) })
}

func (c *cleaned) restart() {
	c.cleaner = &maintain.Cleaner{Catalog: c, Namer: datafile.Namer{Location: c.table.Location, Prefix: "own-"}, MaxSnapshots: 1}
}

func (c *cleaned) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cleaned) Commit(ctx context.Context, base *catalog.Table, change catalog.Change) (t *catalog.Table, err error) {
	commit := func() { t, err = c.Catalog.Commit(ctx, base, change) }
	if c.intercept != nil {
		return nil, c.intercept(commit)
	}
	commit()
	return t, err
}

func (c *cleaned) write(location string) string {
	c.must(c.table.Files.Replace(c.Context(), location, []byte("x")))
	return location
}

func (c *cleaned) ownFile() string { return c.write(c.cleaner.Namer.Data(".parquet")) }

// edit commits a snapshot that adds one file and removes others.
func (c *cleaned) edit(add string, remove ...string) {
	c.Helper()
	file, err := iceberg.NewDataFileBuilder(*c.table.Spec(0), iceberg.EntryContentData, add, iceberg.ParquetFile, nil, nil, nil, 1, 1)
	c.must(err)
	e := snapshot.Edit{ID: snapshot.NewID(), Operation: "overwrite", Add: []iceberg.DataFile{file.Build()}, Remove: map[string]bool{}, MergeManifests: true}
	for _, location := range remove {
		e.Remove[location] = true
	}
	s, err := snapshot.Build(c.Context(), c.table, c.cleaner.Namer, e, time.Now())
	c.must(err)
	c.table, err = c.Catalog.Commit(c.Context(), c.table, catalog.Change{Snapshot: s})
	c.must(err)
}

// replace makes a file that only old snapshots have, and returns it.
func (c *cleaned) replace(location string) string {
	c.edit(c.write(location))
	c.edit(c.ownFile(), location)
	c.edit(c.ownFile())
	return location
}

func (c *cleaned) stepAfter(d time.Duration) (err error) {
	<-time.After(d)
	c.table, err = c.cleaner.Step(c.Context(), c.table, time.Now())
	return err
}

// stepHourly runs for longer than the period of sweeps.
func (c *cleaned) stepHourly() {
	c.Helper()
	for range 30 {
		c.must(c.stepAfter(time.Hour))
	}
}

// want checks whether files exist, and that all that a snapshot needs does.
func (c *cleaned) want(exist bool, locations ...string) {
	c.Helper()
	check := func(location string, exist bool) {
		c.Helper()
		if _, err := c.table.Files.ReadAll(c.Context(), location); errors.Is(err, fs.ErrNotExist) == exist {
			c.Errorf("%s: got %v, want that it exists: %v", location, err, exist)
		}
	}
	for _, location := range locations {
		check(location, exist)
	}
	c.must(snapshot.Needed(c.Context(), c.table, func(location string) { check(location, true) }))
}

func TestFilesGoAnHourAfterTheirLastSnapshot(t *testing.T) {
	withCleaned(t, nil, func(c *cleaned) {
		foreign, outside := c.replace(c.table.Location+"/data/day=1/spark.parquet"), c.replace(c.table.Location+"2/f.parquet")
		list := c.table.Snapshots[0].ManifestList
		c.must(c.stepAfter(3 * time.Hour))
		c.must(c.stepAfter(59 * time.Minute))
		c.want(true, foreign, list)
		c.must(c.stepAfter(time.Minute))
		c.want(false, foreign, list)
		c.want(true, outside)
	})
}

func TestASweepDoesNotShortenTheGraceOfALiveFile(t *testing.T) {
	withCleaned(t, nil, func(c *cleaned) {
		file := c.ownFile()
		c.edit(file)
		c.must(c.stepAfter(2 * time.Hour))
		c.edit(c.ownFile())
		c.restart()
		c.must(c.stepAfter(0))
		<-time.After(59 * time.Minute)
		c.edit(c.ownFile(), file)
		c.must(c.stepAfter(0))
		c.must(c.stepAfter(time.Minute))
		c.want(true, file)
	})
}

func TestOnlyOwnOrphansThatNoCommitCanUseAreDeleted(t *testing.T) {
	withCleaned(t, nil, func(c *cleaned) {
		orphan, temp, pinned := c.ownFile(), c.write(c.table.Location+"/metadata/"+storage.TempName()), c.ownFile()
		others := c.write(datafile.Namer{Location: c.table.Location, Prefix: "other-"}.Data(".parquet"))
		spelled := strings.Replace(c.ownFile(), "file://", "file:", 1)
		var err error
		c.table, err = c.Catalog.Commit(c.Context(), c.table, catalog.Change{Properties: map[string]string{"sluice.x": `["` + pinned + `"]`}})
		c.must(err)
		c.stepHourly()
		c.want(true, orphan)
		c.edit(spelled)
		undecided := c.ownFile()
		c.stepHourly()
		c.want(false, orphan, temp)
		c.want(true, pinned, others, spelled, undecided)
	})
}

func TestASweepFindsWhatARestartHasForgotten(t *testing.T) {
	withCleaned(t, nil, func(c *cleaned) {
		file := c.replace(c.cleaner.Namer.Data(".parquet"))
		c.must(c.stepAfter(time.Second))
		c.edit(c.ownFile())
		c.restart()
		for range 3 {
			c.must(c.stepAfter(time.Hour - time.Minute))
			c.must(c.stepAfter(time.Minute))
		}
		c.want(false, file)
	})
}

func TestATagThatComesDuringAnExpiryKeepsItsFiles(t *testing.T) {
	withCleaned(t, nil, func(c *cleaned) {
		file := c.replace(c.table.Location + "/data/f.parquet")
		current := strings.TrimPrefix(c.table.Location, "file://") + "/metadata/v4.metadata.json"
		text, err := os.ReadFile(current)
		c.must(err)
		tag := fmt.Sprintf(`"refs":{"audit":{"type":"tag","snapshot-id":%d},`, c.table.Snapshots[0].ID)
		c.must(os.WriteFile(strings.Replace(current, "/v4.", "/v5.", 1), []byte(strings.Replace(string(text), `"refs":{`, tag, 1)), 0o600))
		c.stepHourly()
		c.edit(c.ownFile())
		c.stepHourly()
		c.want(true, file)
		if len(c.table.Snapshots) != 2 {
			c.Errorf("%d snapshots are left, want the tag and the head", len(c.table.Snapshots))
		}
	})
}

func TestNothingIsDeletedUntilAnUnknownExpiryIsSeen(t *testing.T) {
	withCleaned(t, nil, func(c *cleaned) {
		file := c.replace(c.table.Location + "/data/f.parquet")
		var late func()
		c.intercept = func(commit func()) error {
			late = commit
			return errors.New("timeout")
		}
		for range 3 {
			if c.stepAfter(time.Hour) == nil {
				c.Error("the failure is not reported")
			}
		}
		late()
		var err error
		c.table, err = c.Load(c.Context(), "t")
		c.must(err)
		c.must(c.stepAfter(time.Hour))
		c.want(true, file)
		c.must(c.stepAfter(time.Hour))
		c.want(false, file)
	})
}

func TestAWalkThatFailsDeletesNothing(t *testing.T) {
	withCleaned(t, nil, func(c *cleaned) {
		file := c.replace(c.table.Location + "/data/f.parquet")
		c.must(c.stepAfter(0))
		c.must(c.stepAfter(time.Hour - time.Second))
		list := strings.TrimPrefix(c.table.Head().ManifestList, "file://")
		c.must(os.Rename(list, list+".away"))
		if c.stepAfter(time.Second) == nil {
			c.Error("the missing manifest list is not reported")
		}
		c.must(os.Rename(list+".away", list))
		c.want(true, file)
		c.must(c.stepAfter(time.Hour))
		c.want(false, file)
	})
}

func TestATableWithoutGarbageCollectionIsLeftAlone(t *testing.T) {
	withCleaned(t, map[string]string{"gc.enabled": "false"}, func(c *cleaned) {
		orphan := c.ownFile()
		c.must(c.stepAfter(time.Hour))
		file := c.replace(c.cleaner.Namer.Data(".parquet"))
		c.stepHourly()
		c.want(true, orphan, file)
	})
}

// BenchmarkSmallCommits compares the last 200 of 2,000 commits with those around the tenth.
func BenchmarkSmallCommits(b *testing.B) {
	for b.Loop() {
		c := newCleaned(b, map[string]string{"write.metadata.delete-after-commit.enabled": "true"})
		c.cleaner.MaxSnapshots = 100
		commits := func(n int) (msEach float64) {
			began := time.Now()
			for range n {
				c.edit(c.ownFile())
				c.must(c.stepAfter(0))
			}
			return time.Since(began).Seconds() * 1000 / float64(n)
		}
		commits(5)
		b.ReportMetric(commits(10), "ms/early")
		commits(1785)
		b.ReportMetric(commits(200), "ms/late")
	}
}
