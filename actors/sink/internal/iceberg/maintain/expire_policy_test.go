package maintain

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/catalog"
)

func TestWhichSnapshotsExpire(t *testing.T) {
	const ageProperty, hourMs = "history.expire.max-snapshot-age-ms", 3_600_000
	for _, c := range []struct {
		name         string
		count, hours int // snapshot N is made at hour N, and hours pass after the last
		properties   map[string]string
		refs         map[string]catalog.Ref
		want         string
	}{
		{name: "not for each commit", count: 12, want: "[]"},
		{name: "down to the limit", count: 13, want: "[1 2 3]"},
		{name: "not for each that is five days old", count: 3, hours: 130, want: "[]"},
		{name: "never the head", count: 3, hours: 1000, want: "[1 2]"},
		{name: "the table's age replaces the count", count: 20, properties: map[string]string{ageProperty: "9223372036854775807"}, want: "[]"},
		{name: "the table's minimum", count: 5, properties: map[string]string{ageProperty: "1", "history.expire.min-snapshots-to-keep": "3"}, want: "[1 2]"},
		{name: "a tag", count: 4, hours: 1000, refs: map[string]catalog.Ref{"x": {SnapshotID: 2, Type: "tag"}}, want: "[1 3]"},
		{name: "a branch's minimum", count: 5, hours: 1000, refs: map[string]catalog.Ref{"x": {SnapshotID: 3, MinSnapshotsToKeep: new(2)}}, want: "[1 4]"},
		{name: "a branch's age", count: 5, hours: 1000, refs: map[string]catalog.Ref{"x": {SnapshotID: 3, MaxSnapshotAgeMs: new(int64(1004 * hourMs))}}, want: "[1 4]"},
		{name: "on no branch and young", count: 20, refs: map[string]catalog.Ref{"main": {SnapshotID: 1}}, want: "[]"},
		{name: "on no branch and old", count: 3, hours: 1000, refs: map[string]catalog.Ref{"main": {SnapshotID: 2}}, want: "[1 3 abandoned]"},
	} {
		m := catalog.Metadata{Refs: map[string]catalog.Ref{"main": {SnapshotID: int64(c.count)}}}
		maps.Copy(m.Refs, c.refs)
		for id := range int64(c.count) {
			m.Snapshots = append(m.Snapshots, catalog.Snapshot{ID: id + 1, ParentID: &id, TimestampMs: (id + 1) * hourMs})
		}
		limits, err := retentionOf(c.properties, 10)
		var got []any
		for _, s := range limits.due(&m, time.UnixMilli(int64(c.count+c.hours)*hourMs)) {
			got = append(got, s.ID)
			if s.abandoned {
				got = append(got, "abandoned")
			}
		}
		if err != nil || fmt.Sprint(got) != c.want {
			t.Errorf("%s: got %v, %v, want %s", c.name, got, err, c.want)
		}
	}
	if _, err := retentionOf(map[string]string{ageProperty: "7d"}, 10); err == nil {
		t.Error("an age that is no number is accepted")
	}
}
