package disks

import (
	"fmt"
	"strings"
	"testing"
)

func TestMatch(t *testing.T) {
	r := registry{ID: "r", Disks: []entry{{Number: 1, Path: "a", Stamps: stamps{"old", "new"}}, {Number: 2, Path: "b", Stamps: stamps{"new"}}}}
	disk := func(path, id string, number uint32, stamp string) finding {
		return finding{path: path, marker: marker{Registry: id, Number: number, Stamp: stamp}, hasSegments: true}
	}
	one, two := disk("a", "r", 1, "new"), disk("b", "r", 2, "new")
	// Each directory's disk: 0 is new, and ! offline. Unlisted ones follow the bar.
	for name, c := range map[string]struct {
		found []finding
		want  string
	}{
		"one more":              {[]finding{one, two, {path: "c"}}, "1 2 0 |"},
		"one less":              {[]finding{two}, "2 | 1"},
		"an interrupted start":  {[]finding{disk("a", "r", 1, "old"), two}, "1 2 |"},
		"swapped":               {[]finding{disk("a", "r", 2, "new"), disk("b", "r", 1, "new")}, "2 1 |"},
		"not mounted":           {[]finding{{path: "a"}, two}, "1! 2 |"},
		"shifted by a dead one": {[]finding{disk("a", "r", 2, "new"), {path: "b"}}, "2 1! |"},
		"another node's":        {[]finding{disk("a", "x", 1, "new"), two, disk("c", "x", 2, "new")}, "1! 2 0! |"},
		"an old copy":           {[]finding{one, disk("b", "r", 2, "old")}, "1 2! |"},
		"mounted twice":         {[]finding{one, disk("b", "r", 1, "new")}, "1 2! |"},
		"unknown segments":      {[]finding{one, two, disk("c", "r", 3, "new"), disk("d", "", 0, "")}, "1 2 0! 0! |"},
	} {
		var got strings.Builder
		listed, unlisted := match(r, c.found)
		for _, m := range listed {
			fmt.Fprint(&got, m.Number, map[bool]string{true: "! ", false: " "}[m.err != nil])
		}
		got.WriteString("|")
		for _, e := range unlisted {
			fmt.Fprint(&got, " ", e.Number)
		}
		if got.String() != c.want {
			t.Errorf("%s: %s, want %s", name, &got, c.want)
		}
	}
}
