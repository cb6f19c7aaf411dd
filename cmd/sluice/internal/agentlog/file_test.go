//go:build long

package agentlog

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentlog/log4j"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/task"
)

func newFile(dir string, r log4j.Rotation) *file {
	return &file{File: log4j.File{Path: filepath.Join(dir, "a.log"), Rotation: r}, warnings: new(strings.Builder), opened: func(*os.File) {}}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// contents has the files of dir in the order of their names, with | between them.
func contents(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	must(t, err)
	var texts []string
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, e.Name()))
		must(t, err)
		texts = append(texts, string(text))
	}
	return strings.Join(texts, "|")
}

func TestAgentsThatShareALogLoseNoLine(t *testing.T) {
	dir := t.TempDir()
	var agents task.Group
	for range 4 {
		agents.Start(func() {
			f := newFile(dir, log4j.Rotation{MaxBytes: 500})
			for range 500 {
				cli.SayRedacted(f, "line")
			}
		})
	}
	agents.Wait()
	got := contents(t, dir)
	if lines, rotations := strings.Count(got, "line\n"), strings.Count(got, "|"); lines != 2000 || rotations < 19 || rotations > 20 {
		t.Errorf("got %d lines and %d rotations, want 2000 and about 20", lines, rotations)
	}
}

func TestALogIsRotatedOnceInAPeriod(t *testing.T) {
	dir := t.TempDir()
	f := newFile(dir, log4j.Rotation{Period: log4j.Daily})
	now := time.Now()
	for _, day := range []int{0, 0, 2, 2} {
		must(t, f.write(fmt.Append(nil, day), now.AddDate(0, 0, day)))
	}
	if got := contents(t, dir); got != "00|22" {
		t.Errorf("got %q, want a file for each day", got)
	}
}

func TestALogFollowsLogrotateAndCountsWhatItMissed(t *testing.T) {
	dir := t.TempDir()
	f := newFile(dir, log4j.Rotation{})
	cli.SayRedacted(f, "truncated")
	must(t, os.Truncate(f.Path, 0))
	cli.SayRedacted(f, "renamed")
	must(t, os.Rename(f.Path, f.Path+".1"))
	must(t, os.Mkdir(f.Path, 0o700))
	cli.SayRedacted(f, "missed")
	cli.SayRedacted(f, "missed")
	must(t, os.Remove(f.Path))
	cli.SayRedacted(f, "new")
	const want = "\nwarning: 2 lines could not be written to this log\nnew\n|renamed\n"
	if got := contents(t, dir); got != want || strings.Count(fmt.Sprint(f.warnings), "\n") != 1 {
		t.Errorf("got %q and the warnings %q, want %q and one warning", got, f.warnings, want)
	}
}
