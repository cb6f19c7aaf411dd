package local

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
)

func TestTwoNodesMayPublishTheSameFileAtOnce(t *testing.T) {
	dir := t.TempDir()
	root, err := os.OpenRoot(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = root.Close() }()
	for range 500 {
		if err := root.WriteFile("a.tmp", nil, 0o600); err != nil {
			t.Fatal(err)
		}
		var nodes sync.WaitGroup
		for range 4 {
			nodes.Go(func() {
				if _, err := renameFree(root, "a.tmp", "a"); err != nil {
					t.Error(err)
				}
			})
		}
		nodes.Wait()
		if names, _ := filepath.Glob(filepath.Join(dir, "*")); t.Failed() || len(names) != 1 || root.Remove("a") != nil {
			t.Fatalf("the directory has %q", names)
		}
	}
}
