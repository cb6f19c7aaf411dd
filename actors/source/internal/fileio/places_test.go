package fileio

import (
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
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

func TestTheFileOfAnotherSourceIsNotTakenForAnEditAfterASwap(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Setxattr(dir, writerAttribute, []byte("x"), 0); err != nil {
		t.Skipf("no extended attributes: %v", err)
	}
	mine, theirs := filepath.Join(dir, "mine"), filepath.Join(dir, "theirs")
	if err := errors.Join(OpenOwnWrites(dir, "a").Write(mine, []byte("1")), OpenOwnWrites(dir, "b").Write(theirs, []byte("9"))); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		source, path, text string
		want               bool
	}{{"a", theirs, "9", true}, {"a", theirs, "edited", false}, {"a", mine, "1", false}, {"new", theirs, "9", false}} {
		if got := OpenOwnWrites(dir, c.source).Inherited(c.path, []byte(c.text)); got != c.want {
			t.Errorf("%+v: inherited is %v", c, got)
		}
	}
}
