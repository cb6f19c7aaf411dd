package encoding_test

import (
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

func TestAPathFindsNestedAndDottedMembers(t *testing.T) {
	for _, c := range [][3]string{
		{"log.level", `{"log":{"level":1}}`, "1"},
		{"log.level", `{"log.level":1,"log":{"logger":2}}`, "1"},
		{"log.level", `{"log":{"level":1},"log.level":2}`, "1"},
		{"['log.level']", `{"log":{"level":1},"log.level":2}`, "2"},
		{"['log.level']", `{"log":{"level":1}}`, ""},
		{"log.origin.file.line", `{"log.origin":{"file.line":1}}`, "1"},
		{"a.b[1].c.d", `{"a.b":[0,{"c.d":1}]}`, "1"},
		{"a.b.c.d.e.f.g.h", `{"a.b.c.d.e.f.g.h":1}`, "1"},
		{"a.b.c.d.e.f.g.h", `{"a":{"b":{"c":{"d":{"e":{"f":{"g":{"h":1}}}}}}}}`, "1"},
		{"@timestamp", `{"@timestamp":1}`, "1"},
	} {
		path, err := jsonscan.ParsePath(c[0])
		var s jsonscan.Scanner
		n := s.Want(path)
		if err != nil || !s.Scan([]byte(c[1])) {
			t.Fatalf("%q: %v", c, err)
		}
		if span := s.Field(n); c[1][span.Start:span.End] != c[2] {
			t.Errorf("%s in %s is %q, want %q", c[0], c[1], c[1][span.Start:span.End], c[2])
		}
	}
}

func TestALongPathHasFewSpellings(t *testing.T) {
	path := make([]jsonscan.Step, jsonscan.DepthMax)
	for i := range path {
		path[i] = jsonscan.Step{Name: "a", Index: -1}
	}
	if got := len(jsonscan.Spellings(path)); got != 2 {
		t.Errorf("%d spellings, want the nested one and the joined one", got)
	}
}
