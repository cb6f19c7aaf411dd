package fileio

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestDamagedHashesMakeNothingSomebodyElses(t *testing.T) {
	ours, theirs := []byte("[1]"), []byte("[2]")
	for name, c := range map[string]struct {
		damage func(string) string
		has    bool // what we did not write
	}{
		"whole":  {func(s string) string { return s }, false},
		"zeros":  {func(s string) string { return strings.Repeat("\x00", len(s)) }, true},
		"cut":    {func(s string) string { return s[:len(s)/2] }, true},
		"empty":  {func(string) string { return "" }, true},
		"no hex": {func(s string) string { return "x" + s[1:] }, true},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			if err := OpenOwnWrites(dir, "hashes").Write(filepath.Join(dir, "positions"), ours); err != nil {
				t.Fatal(err)
			}
			path := filepath.Join(dir, "hashes")
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(path, []byte(c.damage(string(text))), 0o600); err != nil {
				t.Fatal(err)
			}
			w := OpenOwnWrites(dir, "hashes")
			if !w.Has(ours) {
				t.Error("what we wrote is somebody else's")
			}
			if got := w.Has(theirs); got != c.has {
				t.Errorf("what we did not write is ours: got %v, want %v", got, c.has)
			}
		})
	}
}

// Whatever goes wrong when a file is written, what stands in it later is known as ours.
func TestOwnWritesAreKnownAfterErrors(t *testing.T) {
	dir := t.TempDir()
	file, hashes := filepath.Join(dir, "positions.json"), filepath.Join(dir, "own")
	w := OpenOwnWrites(dir, "own")
	write := func(text string, wantErr bool) {
		t.Helper()
		if err := w.Write(file, []byte(text)); (err != nil) != wantErr {
			t.Fatalf("write %s: %v", text, err)
		}
	}
	ours := func(what string) {
		t.Helper()
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !OpenOwnWrites(dir, "own").Has(text) {
			t.Errorf("%s: %q is taken for somebody else's", what, text)
		}
	}
	// in the way of a file stands a directory that is not empty: it cannot be replaced.
	blocked := func(path string, do func()) {
		t.Helper()
		aside := path + ".aside"
		if err := os.Rename(path, aside); err != nil {
			t.Fatal(err)
		}
		if err := os.MkdirAll(filepath.Join(path, "x"), 0o755); err != nil {
			t.Fatal(err)
		}
		do()
		if err := os.RemoveAll(path); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(aside, path); err != nil {
			t.Fatal(err)
		}
	}
	write("1", false)
	write("2", false)
	ours("at first")
	blocked(file, func() {
		write("3", true)
		write("4", true)
		write("5", true)
	})
	ours("after the file could not be written")
	blocked(hashes, func() { write("6", true) })
	ours("after the hashes could not be written")
	write("6", false)
	ours("the same again")
	write("7", false)
	write("8", false)
	ours("in the end")
}
