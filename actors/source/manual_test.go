package source_test

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// captures returns the first group of each match in a file.
func captures(t *testing.T, path, pattern string) (all []string) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, match := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(text), -1) {
		all = append(all, match[1])
	}
	return all
}

// A source is replayable if the shared suite checks that it resumes at its checkpoints.
func TestTheManualListsTheReplayableSources(t *testing.T) {
	tests, err := filepath.Glob("internal/*/*_test.go")
	if err != nil {
		t.Fatal(err)
	}
	var want []string
	for _, path := range tests {
		want = append(want, captures(t, path, judged.String()+`[^{}]*Replays:\s*true`)...)
	}
	row := captures(t, "../../docs/start/guarantees.md", `\| Replayable: ([^|]*)`)
	if len(row) != 1 {
		t.Fatalf("guarantees.md has %d rows of replayable sources, want 1", len(row))
	}
	var got []string
	for _, name := range regexp.MustCompile("`(\\w+)`").FindAllStringSubmatch(row[0], -1) {
		got = append(got, name[1])
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		t.Errorf("guarantees.md lists %q as replayable, want %q", got, want)
	}
}
