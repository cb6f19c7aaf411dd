package catalog

import (
	"errors"
	"testing"
	"time"
)

func TestOnlyTheStopsOfTheLastRunProveACleanStop(t *testing.T) {
	noon := time.UnixMilli(1e12)
	// Node 1 has stopped an hour before node 2, which has stored the last catalog.
	type files struct {
		first, last Stop
		beat        Heartbeat
		catalog     Stored
	}
	released := func(f *files) { f.first, f.last = Stop{At: noon}, Stop{At: noon} }
	for name, c := range map[string]struct {
		change                func(*files)
		stopped, proven, lost bool
	}{
		"a stop in turn":                      {func(*files) {}, true, true, false},
		"an interrupted catalog":              {func(f *files) { f.last.Sequence, f.beat.Sequence = 8, 8 }, true, true, false},
		"an old heartbeat":                    {func(f *files) { f.beat = Heartbeat{At: 1, Sequence: 1} }, true, true, false},
		"a node has no stop":                  {func(f *files) { f.catalog.Nodes = []int32{1, 2, 3} }, false, false, false},
		"a node restarted, and crashed":       {func(f *files) { f.last.Runs[1]++ }, false, false, false},
		"a later heartbeat":                   {func(f *files) { f.beat.At += 1000 }, false, false, false},
		"a later run with a slow clock":       {func(f *files) { f.beat = Heartbeat{At: 1, Sequence: 8} }, false, false, false},
		"only the catalog of a later run":     {func(f *files) { f.catalog.Sequence++ }, true, false, false},
		"an old catalog, and its heartbeat":   {func(f *files) { f.catalog.Sequence, f.beat.Sequence = 6, 6 }, true, false, true},
		"a damaged catalog":                   {func(f *files) { f.catalog.Damaged = noon }, true, false, true},
		"a release":                           {released, true, true, false},
		"a release, and a later heartbeat":    {func(f *files) { released(f); f.beat.At += 1000 }, false, false, false},
		"a release, without a heartbeat":      {func(f *files) { released(f); f.beat = Heartbeat{} }, false, false, false},
		"a release, and an old catalog":       {func(f *files) { released(f); f.catalog.Sequence-- }, true, false, false},
		"a release, and a later catalog":      {func(f *files) { released(f); f.catalog.Sequence++ }, true, false, false},
		"a stop from before a node's upgrade": {func(f *files) { f.first = Stop{At: f.first.At} }, false, false, false},
	} {
		f := files{
			first:   Stop{At: noon.Add(-time.Hour), Sequence: 5, Stored: 5, Runs: map[int32]uint64{1: 10, 2: 19}},
			last:    Stop{At: noon, Sequence: 7, Stored: 7, Runs: map[int32]uint64{1: 10, 2: 20}},
			beat:    Heartbeat{At: noon.UnixMilli(), Sequence: 7},
			catalog: Stored{Catalog: Catalog{Sequence: 7, Nodes: []int32{1, 2}}},
		}
		c.change(&f)
		s := Status{Heartbeat: f.beat, stops: map[int32]Stop{1: f.first, 2: f.last}}
		stops, err := s.CleanStop(f.catalog)
		got := [3]bool{s.AllStopped(f.catalog.Nodes), stops != nil, errors.Is(err, ErrOldCatalog)}
		if want := [3]bool{c.stopped, c.proven, c.lost}; got != want || (err == nil) != c.proven {
			t.Errorf("%s: stopped, proven and lost are %v (%v), want %v", name, got, err, want)
		}
	}
}
