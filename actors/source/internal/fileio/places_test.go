package fileio

import (
	"path/filepath"
	"testing"
)

func TestAFileThatWasLeftBehindIsNotTakenForAnEdit(t *testing.T) {
	dir := t.TempDir()
	first, second := filepath.Join(dir, "first"), filepath.Join(dir, "second")
	for _, run := range []struct {
		path     string
		versions []string
	}{{first, []string{"1", "2"}}, {second, []string{"2", "3", "4", "5"}}} {
		w := OpenOwnWrites(dir, "hashes")
		for _, text := range run.versions {
			if err := w.Write(run.path, []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
	}
	w := OpenOwnWrites(dir, "hashes")
	for _, c := range []struct {
		path, text string
		want       bool
	}{{first, "2", true}, {first, "edited", false}, {second, "2", false}, {second, "5", false}} {
		if got := w.LeftBehind(c.path, []byte(c.text)); got != c.want {
			t.Errorf("%s with %q: left behind is %v, want %v", filepath.Base(c.path), c.text, got, c.want)
		}
	}
}
