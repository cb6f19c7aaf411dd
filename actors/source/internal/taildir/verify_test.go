package taildir

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/internal/fileio"
)

func TestALargeFileIsVerifiedInSteps(t *testing.T) {
	content := make([]byte, verifyBytesPerSecond+1)
	file, err := os.Create(filepath.Join(t.TempDir(), "a.log"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = file.Close() }()
	if err := file.Truncate(int64(len(content))); err != nil {
		t.Fatal(err)
	}
	for _, differs := range []bool{false, true} {
		if differs {
			content[printMax]++
		}
		f := &tailFile{f: file, stream: "s"}
		f.window.Advance(content)
		files := &fileSet{byID: map[fileio.FileID]*tailFile{f.id: f}}
		var v verifier
		v.add(f)
		steps := 0
		for ; len(v.queue) > 0 && steps < 10; steps++ {
			v.step(v.lastStep.Add(time.Second), files)
		}
		if steps != 2 || f.dirty != differs {
			t.Errorf("after %d steps it is read again: %t; want 2 and %t", steps, f.dirty, differs)
		}
	}
}
