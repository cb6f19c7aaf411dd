package deadletter

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestARenamedQueueKeepsItsFileAndHidesNoOther(t *testing.T) {
	dir := t.TempDir()
	sink := func(name string) Name { return Name{Agent: "a", Component: name} }
	path := func(name string) string { return filepath.Join(dir, Dir, "a", name+extension) }
	if err := os.MkdirAll(filepath.Dir(path("")), 0o700); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"k1", "k2", "k3", "orphan"} {
		if err := os.WriteFile(path(name), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := NewStore(dir, nil)
	s.SetFiles(map[Name]Name{sink("k1"): sink("k2"), sink("k2"): sink("k1"), sink("orphan"): sink("k3")})
	var files []string
	for _, name := range s.Names() {
		files = append(files, name.Component+"="+filepath.Base(s.Queue(name).Path()))
	}
	if want := []string{"k1=k2.jsonl", "k2=k1.jsonl", "k3=orphan.jsonl", "orphan=k3.jsonl"}; !slices.Equal(files, want) {
		t.Errorf("queues %v, want %v", files, want)
	}
	if s.Queue(sink("k1")) != s.InFile(sink("k2")) {
		t.Error("one file has two queues")
	}
}
