package catalog_test

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/task"
)

var keepTwo = map[string]string{"write.metadata.previous-versions-max": "2", "write.metadata.delete-after-commit.enabled": "true"}

// inDirectory returns a catalog's configuration, and where its table t has its metadata.
func inDirectory(t testing.TB) (catalog.Config, string) {
	dir := t.TempDir()
	return catalog.Config{Warehouse: dir}, dir + "/t/metadata/"
}

func read(t testing.TB, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func appendTimes(t testing.TB, c catalog.Catalog, table *catalog.Table, n int) *catalog.Table {
	for range n {
		table = commit(t, c, table, appendTo(table))
	}
	return table
}

func TestLoadRepairsTheHint(t *testing.T) {
	config, dir := inDirectory(t)
	c := open(t, config)
	table := appendTimes(t, c, create(t, c, keepTwo), 5)
	for _, hint := range []string{"5", "1", "99", "", "6\x00", "missing"} {
		for _, c := range []catalog.Catalog{c, open(t, config)} {
			must(t, os.WriteFile(dir+"version-hint.text", []byte(hint), 0o600))
			if hint == "missing" {
				must(t, os.Remove(dir+"version-hint.text"))
			}
			if got := load(t, c); got.Head().ID != table.Head().ID || read(t, dir+"version-hint.text") != "6" {
				t.Errorf("with the hint %q: loaded commit %d, and the hint is %q", hint, got.LastSequenceNumber, read(t, dir+"version-hint.text"))
			}
		}
	}
	if left, _ := os.ReadDir(dir); len(left) != 4 {
		t.Errorf("the directory has %v, want three versions and the hint", left)
	}
}

func TestCompressedMetadataStaysCompressed(t *testing.T) {
	config, dir := inDirectory(t)
	c := open(t, config)
	table := commit(t, c, create(t, c, nil), catalog.Change{Properties: map[string]string{"write.metadata.compression-codec": "gzip"}})
	appendTimes(t, open(t, config), table, 1)
	if packed, _ := filepath.Glob(dir + "v[23].gz.metadata.json"); load(t, c).Head() == nil || len(packed) != 2 {
		t.Errorf("found %v, want two compressed versions with a snapshot", packed)
	}
}

func TestACommitKeepsWhatOthersHaveWritten(t *testing.T) {
	config, dir := inDirectory(t)
	must(t, os.MkdirAll(dir, 0o700))
	must(t, os.WriteFile(dir+"v7.metadata.json", []byte(strings.ReplaceAll(read(t, "testdata/foreign.json"), "WAREHOUSE", config.Warehouse)), 0o600))
	c := open(t, config)
	table := appendTimes(t, c, load(t, c), 1)
	commit(t, c, table, catalog.Change{Expire: []int64{9007199254740995}})
	got := read(t, dir+"v9.metadata.json")
	for _, want := range []string{
		`"of-the-table":9007199254740993`, `"of-a-snapshot":1`, `"of-a-schema":1`, `"of-a-ref":1`, `"min-snapshots-to-keep":2`,
		`"statistics":[{"snapshot-id":9007199254740993}]`, `"partition-statistics":[]`,
		fmt.Sprintf(`"snapshot-log":[{"timestamp-ms":4000000000003,"snapshot-id":9007199254740997},{"timestamp-ms":4000000000003,"snapshot-id":%d}]`, table.Head().ID),
		`"metadata-log":[{"timestamp-ms":4000000000003,"metadata-file":"file://` + dir + `v7.metadata.json"},{"timestamp-ms":4000000000004,`,
	} {
		if !strings.Contains(got, want) {
			t.Errorf("want %s in %s", want, got)
		}
	}
	_, err := c.Commit(t.Context(), load(t, c), catalog.Change{Expire: []int64{9007199254740993}})
	wantError(t, err, `"audit" refers to it`)
}

func TestConcurrentWritersLoseNoCommit(t *testing.T) {
	config, _ := inDirectory(t)
	create(t, open(t, config), nil)
	const each = 5
	writers := []catalog.Catalog{open(t, config), open(t, config), open(t, config)}
	must(t, task.All(writers, len(writers), func(c catalog.Catalog) error {
		for done := 0; done < each; {
			table, err := c.Load(t.Context(), "t")
			if err == nil {
				_, err = c.Commit(t.Context(), table, appendTo(table))
			}
			if err == nil {
				done++
			} else if !errors.Is(err, catalog.ErrConflict) {
				return err
			}
		}
		return nil
	}))
	if got := load(t, writers[0]); len(got.Snapshots) != each*len(writers) || !got.Descends(got.Snapshots[0].ID) {
		t.Errorf("the table has %d snapshots, want one line of %d", len(got.Snapshots), each*len(writers))
	}
}

// inBucket returns two catalogs of one bucket, and a function that makes the next write of a key wait for another.
func inBucket(t *testing.T) (c, other catalog.Catalog, server *s3test.Server, before func(key string, do func())) {
	server = s3test.Start(t)
	server.Use(t)
	config := catalog.Config{Warehouse: "s3://lake"}
	return open(t, config), open(t, config), server, func(key string, do func()) {
		server.SetFault(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
			if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, key) {
				server.SetFault(nil)
				do()
			}
			store.ServeHTTP(w, r)
		})
	}
}

func TestACommitGoesOnIfOnlyItsNumberWasTaken(t *testing.T) {
	c, other, _, before := inBucket(t)
	table := create(t, c, nil)
	before("v2.metadata.json", func() { commit(t, other, table, addColumn("x")) })
	if got := appendTimes(t, c, table, 1); got.LastColumnID != 3 || got.Head() == nil {
		t.Errorf("got %+v, want both changes", got.Metadata)
	}
}

func TestAStalledWriterDoesNotCommitUnderADeletedNumber(t *testing.T) {
	c, other, server, before := inBucket(t)
	table := create(t, c, keepTwo)
	before("v2.metadata.json", func() { appendTimes(t, other, table, 6) })
	if _, err := c.Commit(t.Context(), table, appendTo(table)); err == nil {
		t.Error("the commit has succeeded")
	}
	server.Put("t/metadata/version-hint.text", []byte("2")) // as a second stalled writer would
	if got := load(t, c); got.LastSequenceNumber != 6 {
		t.Errorf("loaded commit %d, want 6", got.LastSequenceNumber)
	}
}

func TestAStalledWriterDoesNotLeaveAnOldHint(t *testing.T) {
	c, other, server, before := inBucket(t)
	table := create(t, c, keepTwo)
	for _, overtaking := range []int{1, 6} {
		before("version-hint.text", func() { appendTimes(t, other, load(t, other), overtaking) })
		_, err := c.Commit(t.Context(), table, appendTo(table))
		if errors.Is(err, catalog.ErrConflict) || overtaking == 1 && err != nil {
			t.Errorf("a commit that %d others have built on: %v", overtaking, err)
		}
		hint := server.Objects("")["t/metadata/version-hint.text"]
		table = load(t, c)
		if string(hint) != fmt.Sprint(table.LastSequenceNumber+1) {
			t.Errorf("after %d commits the hint is %s", table.LastSequenceNumber, hint)
		}
	}
}

func TestACommitWithoutItsHintHasAnUnknownOutcome(t *testing.T) {
	c, _, server, _ := inBucket(t)
	table := create(t, c, nil)
	var refusing atomic.Bool
	refusing.Store(true)
	server.SetFault(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, ".text") && refusing.Load() {
			s3test.Refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		} else {
			store.ServeHTTP(w, r)
		}
	})
	if _, err := c.Commit(t.Context(), table, appendTo(table)); err == nil || errors.Is(err, catalog.ErrConflict) {
		t.Errorf("got %v, want an unknown outcome", err)
	}
	refusing.Store(false)
	if load(t, c).Head() == nil {
		t.Error("the commit is lost")
	}
}

func TestCheckNoticesAStoreThatOverwrites(t *testing.T) {
	c, _, server, _ := inBucket(t)
	server.SetFault(func(w http.ResponseWriter, r *http.Request, store http.Handler) {
		r.Header.Del("If-None-Match")
		store.ServeHTTP(w, r)
	})
	wantError(t, c.Check(t.Context()), "If-None-Match", "use a REST catalog")
	if left := server.Objects(""); len(left) > 0 {
		t.Errorf("the check has left %v", left)
	}
}

func TestADirectoryThatIsNotOursIsRefused(t *testing.T) {
	foreign := read(t, "testdata/foreign.json")
	for _, c := range []struct{ name, content, want string }{
		{"v1.metadata.json", strings.ReplaceAll(foreign, "WAREHOUSE", "/elsewhere"), "copied or moved"},
		{"00001-4d1c.metadata.json", foreign, "a table of a catalog"},
		{"v1.metadata.json", `{"format-version":1}`, "format-version to 2"},
		{"v1.metadata.json", `{"format-version":3,"schemas":[7]}`, "format version 3"},
		{"v1.metadata.json", `{"format-version":2,"table-uuid":"u","location":"/","schemas":[null]}`, "invalid table metadata"},
		{"v1.metadata.json", foreign[:100], "invalid table metadata"},
	} {
		config, dir := inDirectory(t)
		must(t, os.MkdirAll(dir, 0o700))
		must(t, os.WriteFile(dir+c.name, []byte(c.content), 0o600))
		_, err := open(t, config).Load(t.Context(), "t")
		wantError(t, err, c.want)
	}
}
