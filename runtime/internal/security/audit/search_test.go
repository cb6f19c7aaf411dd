package audit

import (
	"bytes"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// searchFixture returns a log in files of fileMax bytes, and a way to append n events to it.
func searchFixture(t *testing.T, fileMax int64, detail string) (path string, add func(n int)) {
	path = filepath.Join(t.TempDir(), "audit.log")
	f, err := openFiles(path, fileMax*fileCount, slog.New(slog.DiscardHandler))
	must(t, err)
	t.Cleanup(func() { must(t, f.close()) })
	return path, func(n int) {
		must(t, f.append(slices.Repeat([]entry{{Event: Event{Type: Login, Detail: detail}}}, n), false))
	}
}

func searchAll(Line) bool { return true }

func TestSearchPagesNewestFirstAcrossRotations(t *testing.T) {
	path, add := searchFixture(t, 100<<10, strings.Repeat("x", 9000)) // lines straddle the reader's chunks
	add(30)
	q := Query{Limit: 4, Match: func(l Line) bool { return l.Seq%2 == 0 }}
	var got []uint64
	for {
		lines, next, err := Search(t.Context(), path, q)
		must(t, err)
		for _, l := range lines {
			if got = append(got, l.Seq); !l.Intact {
				t.Errorf("line %d is not intact", l.Seq)
			}
		}
		if q.Cursor = next; next == "" {
			break
		}
		add(7)
	}
	if want := []uint64{30, 28, 26, 24, 22, 20, 18, 16, 14, 12, 10, 8, 6, 4, 2}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestSearchRefusesACursorThatNamesNoPlace(t *testing.T) {
	path, add := searchFixture(t, 1000, "")
	add(2)
	_, rotatedOut, err := Search(t.Context(), path, Query{Limit: 1, Match: searchAll})
	must(t, err)
	add(50)
	for _, cursor := range []string{rotatedOut, "x", "x--1"} {
		if _, _, err := Search(t.Context(), path, Query{Limit: 1, Match: searchAll, Cursor: cursor}); !errors.Is(err, ErrCursor) {
			t.Errorf("cursor %q: %v", cursor, err)
		}
	}
}

func TestSearchShowsModifiedAndDamagedLines(t *testing.T) {
	path, add := searchFixture(t, 1<<20, "alice")
	add(2)
	text, err := os.ReadFile(path)
	must(t, err)
	text = append(bytes.Replace(text, []byte("alice"), []byte("carol"), 1), "garbage\n"+`{"seq":3,"ti`...)
	must(t, os.WriteFile(path, text, 0o600))
	lines, next, err := Search(t.Context(), path, Query{Limit: 10, Match: searchAll})
	must(t, err)
	if len(lines) != 3 || next != "" || lines[0].Type != Damaged || !lines[1].Intact || lines[2].Intact || lines[2].Detail != "carol" {
		t.Errorf("got %+v, cursor %q", lines, next)
	}
}
