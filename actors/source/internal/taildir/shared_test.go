package taildir_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestSourcesThatShareTheDefaultPositionFileKeepTheirOwnPositions(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	if err := unix.Setxattr(home, "user.test", []byte("1"), 0); err != nil {
		t.Skipf("no extended attributes: %v", err)
	}
	a, b := newTail(t, ".*log"), newTail(t, ".*log")
	delete(a.settings, "positionFile")
	b.settings = a.settings
	a.write("a.log", "one\n")
	a.start().wants("one")
	a.stop()
	a.write("a.log", "two\n")
	b.start().wants("two") // a new source continues the file, as in Flume
	b.stop()
	a.write("a.log", "three\n")
	a.start().wants("two", "three")
	a.stop()

	// An edit still counts.
	path := filepath.Join(home, ".flume", "taildir_position.json")
	text, err := os.ReadFile(path)
	b.do(err)
	b.do(os.WriteFile(path, bytes.Replace(text, []byte(`"pos":14`), []byte(`"pos":0`), 1), 0o644))
	b.start().wants("one", "two", "three")
}
