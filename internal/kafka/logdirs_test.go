package kafka_test

import (
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/kafka/logdirs"
)

func TestSharesAddUpAndHideNoDirectory(t *testing.T) {
	type sizes = map[string]int64
	type shares = map[string]logdirs.Share
	for name, c := range map[string]struct {
		replica logdirs.Replica
		want    shares
	}{
		"no segment":    {logdirs.Replica{Home: "a", Bytes: 5}, shares{"a": {Bytes: 5}}},
		"spanning":      {logdirs.Replica{Home: "a", Bytes: 35, Segments: sizes{"a": 10, "b": 20}}, shares{"a": {Bytes: 15}, "b": {Bytes: 20}}},
		"empty segment": {logdirs.Replica{Home: "a", Segments: sizes{"b": 0}}, shares{"a": {}, "b": {}}},
		"offline":       {logdirs.Replica{Bytes: 35, Segments: sizes{"b": 20}}, shares{"b": {Bytes: 20}}},
		"just moved":    {logdirs.Replica{Home: "a", Moving: true, Segments: sizes{"a": 10}}, shares{"a": {Bytes: 10}}},
		"moving": {
			logdirs.Replica{Home: "a", Moving: true, Bytes: 40, Offsets: 100, Segments: sizes{"a": 10, "b": 30}},
			shares{"a": {Bytes: 10, Future: true, OffsetLag: 75}, "b": {Bytes: 30}},
		},
	} {
		if got := c.replica.Shares(); !maps.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestACordonNamesTheNodesDirectories(t *testing.T) {
	relative, _ := filepath.Abs("b")
	dirs := []string{"/a", relative}
	for _, c := range []struct {
		entries, want []string
		valid         bool
	}{
		{nil, nil, true},
		{[]string{"*"}, dirs, true},
		{[]string{"b", "/a/"}, dirs, true},
		{[]string{"/a", "/removed"}, dirs[:1], false},
		{[]string{"/a", "*"}, dirs, false},
	} {
		got, err := logdirs.Cordoned(c.entries, dirs), logdirs.CheckCordon(c.entries, dirs)
		if !slices.Equal(got, c.want) || (err == nil) != c.valid {
			t.Errorf("%q cordons %q with error %v; want %q, valid: %v", c.entries, got, err, c.want, c.valid)
		}
	}
}
