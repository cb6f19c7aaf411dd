package catalog_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/internal/client/s3/s3test"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestMain(m *testing.M) {
	peers.Isolate()
	m.Run()
}

var (
	idColumn   = iceberg.NestedField{ID: 1, Name: "id", Type: iceberg.PrimitiveTypes.Int64}
	timeColumn = iceberg.NestedField{ID: 2, Name: "at", Type: iceberg.PrimitiveTypes.TimestampTz}
	byDay      = iceberg.NewPartitionSpec(iceberg.PartitionField{SourceIDs: []int{2}, FieldID: 1000, Name: "at_day", Transform: iceberg.DayTransform{}})
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want an error with %q", err, text)
		}
	}
}

func open(t testing.TB, config catalog.Config) catalog.Catalog {
	t.Helper()
	c, err := catalog.Open(config)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func create(t testing.TB, c catalog.Catalog, properties map[string]string) *catalog.Table {
	t.Helper()
	table, err := c.Create(t.Context(), "t", iceberg.NewSchema(0, idColumn, timeColumn), byDay, properties)
	must(t, err)
	return table
}

func load(t *testing.T, c catalog.Catalog) *catalog.Table {
	t.Helper()
	table, err := c.Load(t.Context(), "t")
	must(t, err)
	return table
}

func commit(t testing.TB, c catalog.Catalog, base *catalog.Table, change catalog.Change) *catalog.Table {
	t.Helper()
	table, err := c.Commit(t.Context(), base, change)
	must(t, err)
	return table
}

// appendTo is a change whose snapshot has no files, and an id that float64 cannot hold.
func appendTo(base *catalog.Table) catalog.Change {
	s := &catalog.Snapshot{
		ID: math.MaxInt64 - rand.Int64N(1<<40), SequenceNumber: base.LastSequenceNumber + 1, TimestampMs: time.Now().UnixMilli(),
		ManifestList: base.Location + "/metadata/list.avro", Summary: map[string]string{"operation": "append"},
	}
	if head := base.Head(); head != nil {
		s.ParentID = &head.ID
	}
	return catalog.Change{Snapshot: s}
}

func addColumn(name string) catalog.Change {
	return catalog.Change{Schema: iceberg.NewSchema(0, idColumn, timeColumn, iceberg.NestedField{ID: 3, Name: name, Type: iceberg.PrimitiveTypes.String})}
}

func TestEveryCatalogKeepsTheContract(t *testing.T) {
	for name, configure := range map[string]func(*testing.T) catalog.Config{
		"a directory": func(t *testing.T) catalog.Config { return catalog.Config{Warehouse: t.TempDir() + "/missing"} },
		"a bucket": func(t *testing.T) catalog.Config {
			s3test.Start(t).Use(t)
			return catalog.Config{Warehouse: "s3a://lake/", Namespace: "a.b"}
		},
		"Java's REST catalog": func(t *testing.T) catalog.Config {
			tier.Full(t)
			return catalog.Config{URL: peers.StartIceberg(t, nil, "").URL}
		},
		"Java's REST catalog with OAuth2 and vended keys": func(t *testing.T) catalog.Config {
			tier.Full(t)
			return catalog.Config{URL: peers.StartIceberg(t, peers.StartMinIO(t), "id:secret").URL, Credential: "id:secret", Namespace: "a.b c"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			config := configure(t)
			checkContract(t, open(t, config), open(t, config))
		})
	}
}

func checkContract(t *testing.T, c, other catalog.Catalog) {
	ctx := t.Context()
	conflicts := func(what string, base *catalog.Table, change catalog.Change) {
		t.Helper()
		if _, err := other.Commit(ctx, base, change); !errors.Is(err, catalog.ErrConflict) {
			t.Errorf("%s: got %v, want a conflict", what, err)
		}
	}
	must(t, c.Check(ctx))
	if _, err := c.Load(ctx, "t"); !errors.Is(err, catalog.ErrNoTable) {
		t.Fatalf("load a missing table: %v", err)
	}
	empty := create(t, c, map[string]string{"a": "1"})
	if _, err := other.Create(ctx, "t", empty.Schema(), byDay, nil); !errors.Is(err, catalog.ErrConflict) {
		t.Errorf("create it again: got %v, want a conflict", err)
	}
	must(t, c.Check(ctx))
	if storage.IsLocal(empty.Location) {
		if left, _ := os.ReadDir(strings.TrimPrefix(strings.TrimSuffix(empty.Location, "/t"), "file://")); len(left) != 1 && (len(left) != 2 || left[0].Name() != ".sluice-warehouse") {
			t.Errorf("the check has left something beside the table and the warehouse's marker: %v", left)
		}
	}
	must(t, empty.Files.Replace(ctx, empty.Location+"/data/f", []byte("x")))

	first := commit(t, c, empty, appendTo(empty))
	conflicts("a second first snapshot", empty, appendTo(empty))
	conflicts("properties after another's snapshot", empty, catalog.Change{Properties: map[string]string{"a": "2"}})
	commit(t, other, empty, addColumn("x"))
	conflicts("a second schema", empty, addColumn("y"))

	change := appendTo(first) // which has not seen the schema
	change.Properties = map[string]string{"b": "2"}
	second := commit(t, c, first, change)
	conflicts("an expiry after another's snapshot", first, catalog.Change{Expire: []int64{1}})
	replaced := *second
	replaced.UUID = "00000000-0000-4000-8000-000000000000"
	conflicts("a snapshot for an earlier table of the name", &replaced, appendTo(second))
	commit(t, c, commit(t, c, second, addColumn("x")), catalog.Change{Expire: []int64{first.Head().ID}})

	got := load(t, other)
	if len(got.Snapshots) != 1 || got.Head().ID != change.Snapshot.ID || got.LastSequenceNumber != 2 || len(got.Schemas) != 2 ||
		got.Schema().NumFields() != 3 || got.LastColumnID != 3 || got.Properties["a"]+got.Properties["b"] != "12" || !got.Spec(0).Equals(byDay) {
		t.Errorf("after all changes the table is %+v", got.Metadata)
	}
	if empty.Head() != nil || len(empty.Schemas) != 1 || len(first.Snapshots) != 1 || first.Properties["b"] != "" {
		t.Error("a commit has changed an earlier version")
	}
}
