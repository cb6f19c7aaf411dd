package taildir_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestSourcesThatShareTheDefaultPositionFileKeepTheirOwnPositions(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	a, b := newTail(t, ".*log"), newTail(t, ".*log")
	delete(a.settings, "positionFile")
	b.settings = a.settings
	a.write("a.log", "one\n")
	a.start().wants("one")
	a.stop()
	a.write("a.log", "two\n")
	b.start().wants("one", "two")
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

// another is a source with the settings of tl and a store of its own.
func (tl *tail) another(name string) *tail {
	other := newTail(tl.t, "")
	other.dir, other.settings, other.env.Name = tl.dir, tl.settings, name
	return other
}

func TestASecondReaderThatNamesTheSamePositionFileReadsAllLines(t *testing.T) {
	for _, c := range []struct {
		name      string
		firstRuns bool
	}{{"r1", true}, {"audit", true}, {"audit", false}} {
		a := newTail(t, ".*log")
		a.env.Name = "r1"
		a.write("a.log", "one\n")
		a.start().wants("one")
		a.stop()
		if c.firstRuns {
			a.write("a.log", "two\n")
			a.start().wants("two")
		}
		b := a.another(c.name)
		b.start().out.WaitRecords(t, 1)
		if got := b.out.Bodies()[0]; got != "one" {
			t.Errorf("%+v: the second reader begins with %q", c, got)
		}
		if c.firstRuns {
			b.wants("one", "two")
			a.stop()
		}
		b.stop()
		a.write("a.log", "six\n")
		b.start().wants("six")
		b.stop()
		a.start().wants("six")
		a.stop()
	}
}

func TestASourceThatMovesToAnotherStoreResumesAtItsPositionFile(t *testing.T) {
	a := newTail(t, ".*log")
	b := a.another(a.env.Name)
	for i, tl := range []*tail{a, b, a} {
		a.write("a.log", textOf(numbered(i, i+1)))
		tl.start().wants(numbered(i, i+1)...)
		tl.stop()
	}
}

func TestANewSourceResumesAtFlumesDefaultPositionFile(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	tl := newTail(t, ".*log")
	delete(tl.settings, "positionFile")
	tl.write("a.log", "one\ntwo\n")
	dir := filepath.Join(os.Getenv("HOME"), ".flume")
	tl.do(os.Mkdir(dir, 0o755))
	text := fmt.Appendf(nil, `[{"inode":%d,"pos":4,"file":%q}]`, inode(t, tl.path("a.log")), tl.path("a.log"))
	tl.do(os.WriteFile(filepath.Join(dir, "taildir_position.json"), text, 0o644))
	tl.start().wants("two")
}
