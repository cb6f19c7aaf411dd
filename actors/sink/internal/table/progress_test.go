package table_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/table"
	"github.com/sluicehq/sluice/actors/sink/internal/widen"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

func TestProgressNamesTheColumnsAndTheSizeLimit(t *testing.T) {
	item := datum.RecordOf(datum.Field{Name: "price", Type: datum.Nullable(&datum.Type{Kind: datum.Long})})
	row := datum.RecordOf(datum.Field{Name: "items", Type: datum.Nullable(&datum.Type{Kind: datum.Array, Items: item})})
	w := table.Widening{Changes: []widen.Change{
		{Path: []string{"items", "price"}, To: widen.Type{Kind: datum.Double}},
		{Path: []string{"zip"}, To: widen.Text},
	}}
	p := table.Progress{Columns: w.Describe(row), Files: 4, Bytes: 4 << 20, FilesDone: 1, BytesDone: 1 << 20}
	want := "waits while its files are rewritten (items.price from long to double, zip to text): 1 of 4 files, 1.0 MiB of 4.0 MiB"
	if p.String() != want {
		t.Errorf("got %q, want %q", p, want)
	}
	if err := p.CheckSize("maxRewriteBytes", 4<<20); err != nil {
		t.Errorf("at the limit: %v", err)
	}
	if err := p.CheckSize("maxRewriteBytes", 1<<20); err == nil || !strings.Contains(err.Error(), "maxRewriteBytes is 1048576; raise it") {
		t.Errorf("above the limit: %v", err)
	}
}

func TestAWideningSaysWhenItCannotGetWider(t *testing.T) {
	w := table.Widening{Changes: []widen.Change{{Path: []string{"id"}, To: widen.Type{Kind: datum.Double}}}, Promotion: true}
	for _, column := range []string{"id", "other"} {
		inexact := &widen.InexactError{Path: []string{column}, To: widen.Text}
		if first, again := w.Widen(inexact), w.Widen(inexact); !first || again {
			t.Errorf("%s widens: %t, and then %t", column, first, again)
		}
	}
	if got := w.Describe(nil); !strings.Contains(got, "id to text") || !strings.Contains(got, "other to text") || w.Promotion {
		t.Errorf("got %q, and Promotion %t", got, w.Promotion)
	}
}
