package iceberg

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/internal/pipeline/tablestatus"
)

var errNoAnswer = errors.New("no answer")

func (r *rig) statusOf(table string) tablestatus.Status {
	for _, s := range r.counters.Tables.List() {
		if s.Table == table {
			return s
		}
	}
	r.t.Fatalf("table %s has no status", table)
	return tablestatus.Status{}
}

func (r *rig) dirOf(table string) string {
	return strings.TrimPrefix(r.load(table).Location, "file://")
}

// editMetadata writes a table's next version as another program would.
func (r *rig) editMetadata(table string, edit func(text []byte) []byte) {
	r.t.Helper()
	dir := filepath.Join(r.dirOf(table), "metadata")
	hint, err := os.ReadFile(filepath.Join(dir, "version-hint.text"))
	r.must(err)
	var version int
	_, err = fmt.Sscan(string(hint), &version)
	r.must(err)
	text, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("v%d.metadata.json", version)))
	r.must(err)
	r.must(os.WriteFile(filepath.Join(dir, fmt.Sprintf("v%d.metadata.json", version+1)), edit(text), 0o644))
}

func (r *rig) rollBack(table string, snapshotID int64) {
	r.t.Helper()
	r.editMetadata(table, func(text []byte) []byte { return withHead(r.t, text, snapshotID) })
	if head := r.load(table).Head().ID; head != snapshotID {
		r.t.Fatalf("the head is %d, want %d", head, snapshotID)
	}
}

func TestEachTopicBecomesATable(t *testing.T) {
	r := newRig(t, "shop.Orders", "shop-orders")
	n := r.start()
	r.produceTo("shop.Orders", 0, "", `{"v":"a"}`)
	r.produceTo("shop-orders", 0, "", `{"v":"b"}`)
	r.produceTo("shop.Orders", 0, "", `no JSON`)
	r.produceTo("shop.Orders", 0, "", `{"v":"c","w":"d"}`)
	n.commit()
	r.expect("shop_orders", "v w", "a ", "c d")
	_, second := r.set.tableNames("shop-orders")
	r.expect(second, "v", "b")
	if len(r.letters) != 1 || len(n.UnpublishedFiles(r.journal.values)) != 0 || r.counters.Tables.Unfinished.Load() != 0 {
		t.Fatalf("dead letters %q, state %q; want one, and no unfinished commit", r.letters, r.journal.values)
	}
}

func TestAnAppendedTombstoneIsARowWithItsKey(t *testing.T) {
	r := newRig(t, "t")
	r.produce("a", `{"schema":{"type":"struct","fields":[{"field":"v","type":"string"}]},"payload":{"v":"a1"}}`)
	r.produce("a", "")
	r.produce("", "")
	r.start().commit()
	r.expect("t", "_key v", "a a1", "a ")
}

func TestACompactedTopicIsItsCurrentRows(t *testing.T) {
	r := newRig(t, "users")
	r.compacted = true
	n := r.start()
	r.produce("gone", "")
	r.produce("a", `{"v":"a1"}`)
	r.produce("b", `{"v":"b1"}`)
	r.produce("a", `{"v":"a2"}`)
	n.commit()
	r.expect("users", "_key v", "a a2", "b b1")
	r.produce("b", "")
	r.produce("a", `{"v":"a3"}`)
	n.commit()
	r.expect("users", "_key v", "a a3")
}

func TestALateChangeNeitherReplacesNorRevivesARow(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produceTo("t", 2, `{"id":1}`, changeEvent("u", 20, `{"id":1,"v":"new"}`))
	r.produceTo("t", 2, `{"id":2}`, changeEvent("d", 21, `{"id":2}`))
	n.commit()
	n.Abandon()

	n = r.start() // without an index, as on another node
	r.produceTo("t", 0, `{"id":1}`, changeEvent("c", 10, `{"id":1,"v":"old"}`))
	r.produceTo("t", 0, `{"id":2}`, changeEvent("c", 11, `{"id":2,"v":"deleted"}`))
	n.commit()
	r.expect("t", "v", "new")

	n.redrive(event{"t", `{"id":1}`, changeEvent("u", 19, `{"id":1,"v":"letter"}`), 2, -1, 1})
	n.redrive(event{"t", `{"id":3}`, changeEvent("c", 19, `{"id":3,"v":"three"}`), 2, -1, 1})
	n.commit()
	r.expect("t", "v", "new", "three")
}

func TestUnchangedValuesComeFromTheRowBefore(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	const unchanged = `{"id":1,"v":"%s","long":"__debezium_unavailable_value"}`
	r.produce(`{"id":1}`, changeEvent("c", 1, `{"id":1,"v":"a","long":"text"}`))
	r.produce(`{"id":1}`, changeEvent("u", 2, fmt.Sprintf(unchanged, "b")))
	n.commit()
	r.expect("t", "v long", "b text")
	r.produce(`{"id":1}`, changeEvent("u", 3, fmt.Sprintf(unchanged, "c")))
	r.produce(`{"id":1}`, changeEvent("u", 4, `{"id":1,"v":"d","more":"e","long":"__debezium_unavailable_value"}`))
	n.commit()
	r.expect("t", "v long more", "d text e")
	if warning := r.statusOf("t").Warning; warning != "" {
		t.Fatalf("warning %q, want none", warning)
	}
}

func TestAStrayFirstRecordIsWarnedOf(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", `{"test":1}`)
	n.commit()
	r.produce(`{"id":1}`, changeEvent("c", 1, `{"v":"a"}`))
	n.commit()
	if warning := r.statusOf("t").Warning; !strings.Contains(warning, "kept whole") {
		t.Fatalf("warning %q", warning)
	}
}

func TestADeadLetterAddsNoColumnToATableThatExists(t *testing.T) {
	r := newRig(t, "t")
	_, err := r.catalog.Create(t.Context(), "t", iceberg.NewSchema(0, iceberg.NestedField{ID: 1, Name: "id", Type: iceberg.PrimitiveTypes.Int64, Required: true}), *iceberg.UnpartitionedSpec, nil)
	r.must(err)
	r.produce("", `{"id":1,"v":"a"}`)
	r.produce("", `{"id":4.5,"other":"b"}`)
	r.start().commit()
	r.expect("t", "v", "a")
	if columns := r.load("t").Schema().Fields(); len(columns) != 2 || len(r.letters) != 1 {
		t.Fatalf("columns %v and dead letters %q, want id and v, and one", columns, r.letters)
	}
}

func TestChangesWithoutAKeyAreAppended(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", changeEvent("c", 1, `{"v":"a"}`))
	r.produce("", changeEvent("d", 2, `{"v":"a"}`))
	n.commit()
	r.expect("t", "v _op", "a c", "a d")
}

func TestAStallShowsItsCauseAndOldestRecord(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", `{"v":"a"}`)
	r.produce("", `{"v":"b"}`)
	r.must(n.deliver())
	_, err := n.prepare()
	r.must(err)
	n.committer.accept()
	n.catalog.commit = func(func() (*catalog.Table, error)) (*catalog.Table, error) { return nil, errNoAnswer }
	if err := n.committer.finishOnce(n.ctx); !errors.Is(err, errNoAnswer) {
		t.Fatalf("the commit returned %v", err)
	}
	if s := r.statusOf("t"); s.Cause != "no answer" || s.Oldest.UnixMilli() != r.events[0].timeMs || n.Problem() == nil || r.counters.Tables.Unfinished.Load() != 2 {
		t.Fatalf("status %+v with %d unpublished records", s, r.counters.Tables.Unfinished.Load())
	}
	if err := n.Close(); !errors.Is(err, errNoAnswer) {
		t.Fatalf("Close returned %v, want the cause", err)
	}
	n = r.start()
	if s := r.statusOf("t"); s.Cause != "" || !s.Oldest.IsZero() || n.Problem() != nil {
		t.Fatalf("status after the commit: %+v", s)
	}
	r.expect("t", "v", "a", "b")
}

func TestACommitWhoseFilesAreGoneStalls(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", `{"v":"a"}`)
	r.must(n.deliver())
	_, err := n.prepare()
	r.must(err)
	n.Abandon()
	r.must(os.RemoveAll(filepath.Join(r.dirOf("t"), "data")))
	n, err = r.tryStart()
	r.must(err)
	if err := n.committer.finishOnce(n.ctx); err == nil || !strings.Contains(err.Error(), "bring the file back") || writer("w").lastCommit(r.load("t")).id != 0 {
		t.Fatalf("the commit returned %v; want no snapshot that names a missing file", err)
	}
}

func TestUncommittedRecordsOutliveADroppedTable(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", `{"v":"a"}`)
	n.commit()
	r.produce("", `{"v":"b"}`)
	r.must(n.deliver())
	r.must(os.RemoveAll(r.dirOf("t")))
	if _, err := n.prepare(); !errors.Is(err, api.ErrUnavailable) {
		t.Fatalf("Sync returned %v", err)
	}
	n.Abandon()
	r.start().commit()
	r.expect("t", "v", "b")
}

func TestAnOlderClusterWritesNothing(t *testing.T) {
	r := newRig(t, "t")
	old := r.start()
	r.produce("", `{"v":"a"}`)
	old.commit()
	first := r.journal
	r.journal = first.restored(2)
	r.start() // which has nothing to commit yet

	r.produce("", `{"v":"b"}`)
	r.must(old.deliver())
	if _, err := old.prepare(); err == nil {
		t.Fatal("the running older cluster has committed")
	}
	r.journal = first
	if _, err := r.tryStart(); err == nil {
		t.Fatal("the older cluster has started again")
	}
	r.expect("t", "v", "a")
}

func TestALateRequestOfTheLastRunIsNoClone(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("", `{"v":"a"}`)
	n.commit()
	r.produce("", `{"v":"b"}`)
	r.must(n.deliver())
	_, err := n.prepare()
	r.must(err)
	n.committer.accept()
	var late func() (*catalog.Table, error)
	n.catalog.commit = func(apply func() (*catalog.Table, error)) (*catalog.Table, error) {
		late = apply
		return nil, errNoAnswer
	}
	_ = n.committer.finishOnce(n.ctx)
	n.Abandon()

	r.catalog = &faulty{Catalog: r.catalog, commit: func(apply func() (*catalog.Table, error)) (*catalog.Table, error) {
		if request := late; request != nil {
			late = nil
			_, _ = request()
		}
		return apply()
	}}
	n = r.start()
	r.produce("", `{"v":"c"}`)
	n.commit()
	r.expect("t", "v", "a", "b", "c")
}

func TestAModeThatContradictsTheTableFailsTheStart(t *testing.T) {
	r := newRig(t, "t")
	n := r.start()
	r.produce("k", `{"v":"a"}`)
	n.commit()
	n.Abandon()
	r.set.mode = modeUpsert
	if _, err := r.tryStart(); err == nil || !strings.Contains(err.Error(), "not written with mode upsert") {
		t.Fatalf("the start returned %v", err)
	}
}

func TestARollbackIsReportedAndItsRowsAreReplaced(t *testing.T) {
	r := newRig(t, "t")
	r.compacted = true
	n := r.start()
	r.produce("a", `{"v":"1"}`)
	n.commit()
	first := r.load("t").Head().ID
	r.produce("a", `{"v":"2"}`)
	n.commit()

	r.rollBack("t", first)

	r.produce("a", `{"v":"3"}`)
	n.commit()
	r.expect("t", "v", "3")
	if warning := r.statusOf("t").Warning; !strings.Contains(warning, "rolled back") {
		t.Fatalf("warning %q", warning)
	}
}

func TestMaintenanceLeavesStagedFilesAlone(t *testing.T) {
	r := newRig(t, "t")
	r.set.maintenance = true
	n := r.start()
	for i := range 30 {
		r.produce("", fmt.Sprintf(`{"v":"a%d"}`, i))
		n.commit()
	}
	r.produce("", `{"v":"last"}`)
	r.must(n.deliver())
	p, err := n.prepare()
	r.must(err)
	before := r.load("t").Head().ID
	if n.committer.maintain(context.Background(), "t"); r.load("t").Head().ID != before {
		t.Fatal("maintenance ran between the two halves of a commit")
	}
	p.Committed()
	r.must(n.committer.finishOnce(n.ctx))
	for n.committer.maintain(context.Background(), "t") {
	}
	if files := r.load("t").Head().Summary["total-data-files"]; len(files) > 1 || len(r.query("t", "v")) != 31 {
		t.Fatalf("%s files with %d rows, want under 10 with 31", files, len(r.query("t", "v")))
	}
}

func TestCommitsAreAnIntervalApart(t *testing.T) {
	at := func(seconds int) time.Time { return time.Unix(int64(1e9+seconds), 0) }
	for _, c := range []struct{ began, previous, interval, want int }{
		{began: 1, previous: 0, interval: 60, want: 60},
		{began: 600, previous: 0, interval: 60, want: 605},
		{began: 600, previous: 0, interval: 1, want: 601},
	} {
		if got := dueAt(at(c.began), at(c.previous), time.Duration(c.interval)*time.Second); !got.Equal(at(c.want)) {
			t.Errorf("%+v: due after %v", c, got.Sub(at(0)))
		}
	}
}
