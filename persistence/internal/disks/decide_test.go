package disks

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
)

// agreeing is a store with the data disks a and b. Log 1 needs its segments 2 and 3, which are on a.
func agreeing() evidence {
	second, third := SegmentID{1, 2}, SegmentID{1, 3}
	return evidence{
		registry: registry{ID: "r", Disks: []entry{{Number: 1, Path: "a", Stamps: stamps{"s"}}, {Number: 2, Path: "b", Stamps: stamps{"s"}}}},
		sequence: 100,
		found: []finding{
			{path: "a", marker: marker{Registry: "r", Number: 1, Stamp: "s"}, sequence: 100, dated: true},
			{path: "b", marker: marker{Registry: "r", Number: 2, Stamp: "s"}, sequence: 90, dated: true},
		},
		contents: &contents{
			Needs: Needs{NextGID: 3, Logs: map[uint32]LogNeeds{1: {Bytes: map[SegmentID]int64{second: 50, third: 10}, Tail: 3, TailEnd: 1000}}},
			names: map[SegmentID]Link{second: {Disk: 1, GID: 1, Segment: 2}, third: {Disk: 1, GID: 1, Segment: 3}},
			files: map[uint32]sizes{0: {}, 1: {second: 50, third: 20}, 2: {}},
		},
	}
}

func summary(d decision) string {
	var said []string
	for _, loss := range d.refusal {
		what, _, _ := strings.Cut(loss.What, ":")
		said = append(said, strings.TrimPrefix(what, "the main directory is "))
	}
	for _, number := range slices.Sorted(maps.Keys(d.incomplete)) {
		said = append(said, fmt.Sprint("disk ", number, " offline"))
	}
	for _, file := range d.deadFiles {
		said = append(said, fmt.Sprintf("delete %d-%d on %d", file.GID, file.Segment, file.Disk))
	}
	for _, link := range d.deadLinks {
		said = append(said, fmt.Sprintf("unlink %d-%d", link.GID, link.Segment))
	}
	return strings.Join(said, ", ")
}

func TestAStartUsesAndDeletesOnlyWhatAllDisksAgreeOn(t *testing.T) {
	type change func(*evidence)
	file := func(disk, gid, number uint32, size int64) change {
		return func(e *evidence) { e.contents.files[disk][SegmentID{gid, number}] = size }
	}
	link := func(disk, number uint32) change {
		return func(e *evidence) { e.contents.names[SegmentID{1, number}] = Link{Disk: disk, GID: 1, Segment: number} }
	}
	lostFile := func(e *evidence) { delete(e.contents.files[1], SegmentID{1, 2}) }
	unlistable := func(e *evidence) { delete(e.contents.files, 1) }
	later := func(e *evidence) { e.found[1].sequence = 101 }
	unlisted := func(owner string) change {
		return func(e *evidence) { e.registry, e.owner, e.contents = registry{}, owner, nil }
	}
	undated := func(e *evidence) { e.found[1].sequence, e.found[1].dated = 0, false }
	noCheckpoint := func(e *evidence) { e.found[1].sequence = 0 }
	const pack, generation = 0x5000_0001, 0x8000_0001
	const olderThanB = "older than the data disk b"
	for name, c := range map[string]struct {
		changes []change
		want    string
	}{
		"all agree":                     {},
		"a later transaction":           {[]change{later, file(1, 1, 1, 5)}, olderThanB},
		"of another start":              {[]change{later, func(e *evidence) { e.found[1].marker.Stamp = "new" }}, olderThanB},
		"on a disk that was added":      {[]change{later, func(e *evidence) { e.found[1].marker.Number = 3 }}, olderThanB},
		"of another store":              {[]change{later, func(e *evidence) { e.found[1].marker.Registry = "x" }}, ""},
		"without a checkpoint":          {[]change{later, func(e *evidence) { e.sequence = UnknownSequence }}, ""},
		"overtaken while it was absent": {[]change{func(e *evidence) { e.registry.Disks[1].AbsentSince = 80 }}, olderThanB},
		"from before the list":          {[]change{unlisted("o"), func(e *evidence) { e.found[1].marker.Owner = "o" }}, olderThanB},
		"restored without a list":       {[]change{unlisted("restored"), func(e *evidence) { e.found[1].marker.Owner = "o" }}, ""},
		"no owner is known":             {[]change{unlisted("")}, ""},
		"absent, and unchanged":         {[]change{func(e *evidence) { e.registry.Disks[1].AbsentSince = 90 }}, ""},

		"a later segment":          {[]change{file(2, 1, 4, 5), file(1, 1, 1, 5)}, olderThanB},
		"a later log":              {[]change{file(2, 3, 1, 5)}, olderThanB},
		"an interrupted creation":  {[]change{file(2, 1, 4, 0), file(2, 3, 1, 0)}, "delete 1-4 on 2, delete 3-1 on 2"},
		"an interrupted deletion":  {[]change{file(1, 1, 1, 5), file(2, 2, 7, 5)}, "delete 1-1 on 1, delete 2-7 on 2"},
		"an interrupted move":      {[]change{file(2, 1, 2, 50)}, "delete 1-2 on 2"},
		"a longer second copy":     {[]change{file(2, 1, 2, 51)}, ""},
		"the only copy that is on": {[]change{file(2, 1, 2, 50), unlistable}, ""},
		"an index with damage":     {[]change{file(1, 1, 1, 5), func(e *evidence) { e.contents.Logs[1] = LogNeeds{Unknown: true} }}, ""},

		"a later pack of an earlier release": {[]change{undated, file(2, 1, pack, 5), link(1, generation), file(1, 1, generation, 5)}, olderThanB},
		"a later generation of that":         {[]change{undated, file(2, 1, generation, 5)}, olderThanB},
		"an earlier pack of that":            {[]change{undated, file(2, 1, pack, 5), link(1, pack+1), file(1, 1, pack+1, 5)}, fmt.Sprintf("delete 1-%d on 2", pack)},
		"the last pack of this release":      {[]change{file(2, 1, pack, 5)}, fmt.Sprintf("delete 1-%d on 2", pack)},
		"that before the first checkpoint":   {[]change{noCheckpoint, file(2, 1, pack, 5)}, fmt.Sprintf("delete 1-%d on 2", pack)},

		"a missing file":           {[]change{lostFile, file(1, 2, 1, 5), file(2, 1, 1, 5)}, "disk 1 offline"},
		"a short file":             {[]change{file(1, 1, 2, 49)}, "disk 1 offline"},
		"a missing tail":           {[]change{link(2, 4)}, "disk 2 offline"},
		"a short file on the main": {[]change{link(0, 2), file(0, 1, 2, 49)}, "incomplete"},
		"a lost link":              {[]change{func(e *evidence) { delete(e.contents.names, SegmentID{1, 2}) }}, "incomplete"},
		"a link to a removed disk": {[]change{link(9, 2)}, "incomplete"},

		"a leftover link":               {[]change{link(2, 1)}, "unlink 1-1"},
		"to a removed disk":             {[]change{link(9, 1)}, "unlink 1-1"},
		"to a disk that is not mounted": {[]change{link(1, 1), unlistable}, ""},
	} {
		e := agreeing()
		for _, change := range c.changes {
			change(&e)
		}
		if got := summary(decide(e)); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
