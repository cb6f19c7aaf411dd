package iceberg

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
)

// repeating is a catalog behind a proxy that sends each commit twice.
type repeating struct{ catalog.Catalog }

func (r repeating) Commit(ctx context.Context, base *catalog.Table, change catalog.Change) (*catalog.Table, error) {
	_, _ = r.Catalog.Commit(ctx, base, change)
	return r.Catalog.Commit(ctx, base, change)
}

func TestAConflictWithTheOwnCommitDeletesNothing(t *testing.T) {
	r := newRig(t, "t")
	r.set.maintenance, r.catalog = true, repeating{r.catalog}
	n := r.start()
	var want []string
	for i := range 12 {
		want = append(want, fmt.Sprint("v", i))
		r.produce("", fmt.Sprintf(`{"v":"v%d"}`, i))
		n.commit()
		n.committer.maintain(t.Context(), "t")
	}
	r.expect("t", "v", want...)
	if files := r.load("t").Head().Summary["total-data-files"]; files != "3" {
		t.Fatalf("%s files, want 3 after one compaction", files)
	}
}

func TestTheFilesOfARenamedTableAreNoOrphans(t *testing.T) {
	r := newRig(t, "t")
	r.set.maintenance = true
	n := r.start()
	r.produce("", `{"v":"a"}`)
	n.commit()
	n.Abandon()
	renamed := r.load("t")
	versions, _ := filepath.Glob(r.dirOf("t") + "/metadata/v*")
	for _, version := range versions { // a catalog frees the name, and leaves the files
		r.must(os.Remove(version))
	}

	n = r.start()
	r.produce("", `{"v":"b"}`)
	n.commit()
	w := n.committer.writerOf("t")
	for hours := range time.Duration(6) {
		_, err := w.maintenance.step(t.Context(), w, r.load("t"), time.Now().Add(hours*61*time.Minute))
		r.must(err)
	}
	data, _, err := new(snapshot.Lister).Live(t.Context(), renamed)
	r.must(err)
	r.must(datafile.CheckExists(t.Context(), renamed.Files, data[0]))
}

func TestARestoredClusterKeepsItsPositionWhenAnOldTableTurnsUp(t *testing.T) {
	r := newRig(t, "a")
	n := r.start()
	r.produceTo("a", 0, "", `{"v":"a0"}`)
	n.commit()
	backup := r.journal.backup()
	for range 10 {
		r.produceTo("b", 0, "", `{"v":"lost with its topic"}`)
		n.commit()
	}
	n.Abandon()

	r.journal, r.events = backup.restored(2), r.events[:1]
	n = r.start()
	r.produceTo("a", 0, "", `{"v":"a1"}`)
	n.commit()
	r.topics = []string{"a", "b"}
	n.Abandon()
	if n = r.start(); n.position != 2 {
		t.Fatalf("the position is %d, want 2", n.position)
	}
}

// leavePending ends a run between the channel's commit and those of the tables.
func (r *rig) leavePending() {
	n := r.start()
	r.must(n.deliver())
	_, err := n.prepare()
	r.must(err)
	n.Abandon()
}

func TestADroppedTableHoldsUpNoOther(t *testing.T) {
	r := newRig(t, "a", "b")
	r.produceTo("a", 0, "", `{"v":"a0"}`)
	r.produceTo("b", 0, "", `{"v":"b0"}`)
	r.leavePending()
	r.must(os.RemoveAll(r.dirOf("b")))
	n := r.start()
	r.expect("a", "v", "a0")
	if warning := r.statusOf("b").Warning; !strings.Contains(warning, "dropped") {
		t.Fatalf("warning %q", warning)
	}
	r.produceTo("b", 0, "", `{"v":"b1"}`)
	n.commit()
	r.expect("b", "v", "b1")
	if warning := r.statusOf("b").Warning; !strings.Contains(warning, "went to another table") {
		t.Fatalf("warning %q", warning)
	}
}

// renamed is a catalog in which the table t has become the table old.
type renamed struct{ catalog.Catalog }

func asOld(t *catalog.Table, err error) (*catalog.Table, error) {
	if err != nil {
		return nil, err
	}
	old := *t
	old.Name = "old"
	return &old, nil
}

func (r renamed) Load(ctx context.Context, name string) (*catalog.Table, error) {
	if name != "old" {
		return nil, catalog.ErrNoTable
	}
	return asOld(r.Catalog.Load(ctx, "t"))
}

func (r renamed) Find(ctx context.Context, _ string) (*catalog.Table, error) {
	return r.Load(ctx, "old")
}

func (r renamed) Commit(ctx context.Context, base *catalog.Table, change catalog.Change) (*catalog.Table, error) {
	if base.Name != "old" {
		return nil, catalog.ErrNoTable
	}
	original := *base
	original.Name = "t"
	return asOld(r.Catalog.Commit(ctx, &original, change))
}

func TestARenamedTableGetsTheCommitThatWasUnderWayOnce(t *testing.T) {
	r := newRig(t, "t")
	r.produce("", `{"v":"a"}`)
	r.start().commit()
	r.produce("", `{"v":"b"}`)
	r.leavePending()
	r.catalog = renamed{r.catalog}
	unfinished := r.journal.backup()
	r.start().Abandon()
	r.expect("old", "v", "a", "b")
	r.journal = unfinished // as after a kill just after the table's commit
	r.start()
	r.expect("old", "v", "a", "b")
}

// hiding is a catalog in which the table t has left the namespace, or is not listed. Another may have its name.
type hiding struct {
	catalog.Catalog
	searchErr error
}

func (h hiding) Find(context.Context, string) (*catalog.Table, error) { return nil, h.searchErr }

// stall starts a sink whose table is not found, and returns why it commits nothing.
func (r *rig) stall(searchErr error) (_ *node, cause string) {
	r.t.Helper()
	r.catalog = hiding{newRig(r.t).catalog, searchErr}
	n, err := r.tryStart()
	r.must(err)
	n.halt()
	n.background.Wait()
	r.produce("", `{"v":"b"}`)
	r.must(n.deliver())
	for range 20 {
		_, err = n.prepare()
		if err == nil {
			r.t.Fatalf("after a search with %q, the sink has gone on without its last commit", searchErr)
		}
	}
	return n, r.statusOf("t").Cause
}

func TestACommitWaitsForARenamedTableThatIsNotFound(t *testing.T) {
	for _, searchErr := range []error{catalog.ErrNoTable, errNoAnswer} {
		r := newRig(t, "t")
		r.produce("", `{"v":"a"}`)
		r.leavePending()
		original := r.catalog
		n, cause := r.stall(searchErr)
		if !strings.Contains(cause, "give it its name back") {
			t.Errorf("after a search with %q, the cause is %q", searchErr, cause)
		}
		n.Abandon()
		r.catalog = original
		r.start().commit()
		r.expect("t", "v", "a", "b")
	}
}

func TestTheOperatorSaysThatAMissingTableWasDropped(t *testing.T) {
	r := newRig(t, "t")
	r.produce("", `{"v":"a"}`)
	r.leavePending()
	dropped := r.load("t").UUID
	n, cause := r.stall(catalog.ErrNoTable)
	if want := "sluice.replaces = " + dropped; !strings.Contains(cause, want) {
		t.Errorf("the cause is %q, want one with %q", cause, want)
	}
	for _, uuid := range []string{"of another table", dropped} {
		_, err := r.catalog.Commit(t.Context(), r.load("t"), catalog.Change{Properties: map[string]string{"sluice.replaces": uuid}})
		r.must(err)
		err = n.committer.finishOnce(n.ctx)
		if (err == nil) != (uuid == dropped) {
			t.Fatalf("with the UUID %s, the commit returned %v", uuid, err)
		}
	}
	n.Abandon()
	r.start().commit()
	r.expect("t", "v", "b")
}

func TestACommitWaitsForTheWarehouseThatHasItsFiles(t *testing.T) {
	r := newRig(t, "t")
	r.produce("", `{"v":"a"}`)
	r.leavePending()
	earlier := r.catalog
	r.catalog, r.set.catalog.Warehouse = newRig(t).catalog, "another"
	n, err := r.tryStart()
	r.must(err)
	if err := n.committer.finishOnce(n.ctx); err == nil || !strings.Contains(err.Error(), "deploy those settings again") {
		t.Fatalf("the commit returned %v", err)
	}
	n.Abandon()
	r.catalog, r.set.catalog.Warehouse = earlier, ""
	r.start()
	r.expect("t", "v", "a")
}

func TestAFailingTableLeavesNoFilesInTheOthers(t *testing.T) {
	r := newRig(t, "a", "b")
	r.produceTo("a", 0, "", `{"v":"a0"}`)
	r.produceTo("b", 0, "", `{"v":"b0"}`)
	for try := range 8 {
		n := r.start()
		r.must(n.deliver())
		r.must(os.WriteFile(r.dirOf("b")+"/data", nil, 0o600))
		if _, err := n.prepare(); err == nil {
			t.Fatalf("attempt %d has written into a file", try)
		}
		n.Abandon()
	}
	if files, _ := filepath.Glob(r.dirOf("a") + "/data/*"); len(files) > 0 {
		t.Fatalf("orphans: %q", files)
	}
}

func TestARemovalCountsBeforeItsTableExists(t *testing.T) {
	r := newRig(t, "db", "users")
	r.compacted = true
	r.produceTo("db", 0, "", changeEvent("t", 500, "null"))
	r.produceTo("users", 0, "a", "")
	r.produceTo("db", 1, `{"id":1}`, changeEvent("c", 100, `{"v":"truncated"}`))
	r.produceTo("db", 1, `{"id":2}`, changeEvent("c", 600, `{"v":"kept"}`))
	r.produceTo("users", 1, "a", `{"v":"deleted"}`)
	r.events[4].timeMs = r.events[1].timeMs - 1
	n := r.start()
	r.must(n.Deliver(n.ctx, batchOf(r.events[:2])))
	n.position = 2
	n.commit()
	r.expect("db", "v", "kept")
	r.expect("users", "v")
}

func TestEventsStayOutOfASharedTableOfUpserts(t *testing.T) {
	r := newRig(t, "a", "b")
	r.set.table, r.compacted = "all", true
	n := r.start()
	r.produceTo("a", 0, "1", `{"v":"of a"}`)
	n.commit()
	r.compacted = false
	r.produceTo("b", 0, "1", `{"v":"of b"}`)
	if err := n.deliver(); err == nil || !strings.Contains(err.Error(), "topic b is not compacted") {
		t.Fatalf("Deliver returned %v", err)
	}
}

func TestBinaryKeysStayApart(t *testing.T) {
	r := newRig(t, "t")
	r.compacted = true
	r.produce("\x00\x00\x00\x00\x00\x00\x00\x2a", `{"v":"small"}`) // as LongSerializer writes them
	r.produce("\x00\x00\x01\x8b\x00\x00\x00\x2a", `{"v":"large"}`)
	r.start().commit()
	r.expect("t", "v", "small", "large")
}

func TestATimestampInMicrosecondsLeavesTheStatusReadable(t *testing.T) {
	r := newRig(t, "t")
	r.produce("", `{"v":"a"}`)
	r.events[0].timeMs *= 1000
	r.must(r.start().deliver())
	_, err := json.Marshal(r.counters.Tables.List())
	r.must(err)
}

func TestAWarehouseThatIsNotMountedStallsTheSink(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", `{"v":"a"}`)
	n.commit()
	warehouse, aside := filepath.Dir(r.dirOf("t")), filepath.Join(t.TempDir(), "aside")
	r.must(os.Rename(warehouse, aside))
	r.must(os.Mkdir(warehouse, 0o700))

	r.produce("", `{"v":"b"}`)
	r.must(n.deliver())
	if _, err := n.prepare(); err == nil || !strings.Contains(r.statusOf("t").Cause, "mount the volume") {
		t.Fatalf("the commit returned %v", err)
	}
	n.Abandon()
	var err error
	r.catalog, err = catalog.Open(catalog.Config{Warehouse: warehouse, InUse: hasTablesAt(r.journal.values, r.set.place())})
	r.must(err)
	defer r.catalog.Close()
	if _, err := r.tryStart(); err == nil || !strings.Contains(err.Error(), "mount the volume") {
		t.Fatalf("the start returned %v", err)
	}

	r.must(os.Remove(warehouse))
	r.must(os.Rename(aside, warehouse))
	r.start().commit()
	r.expect("t", "v", "a", "b")
}
