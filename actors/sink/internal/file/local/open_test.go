package local_test

import (
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
)

func TestOnlyABackendForNewFilesNeedsItsDirectory(t *testing.T) {
	for _, recoverOnly := range []bool{false, true} {
		b, err := local.Open(file.Location{Dir: filepath.Join(t.TempDir(), "missing"), RecoverOnly: recoverOnly})
		if (err == nil) != recoverOnly {
			t.Errorf("RecoverOnly %t: got %v", recoverOnly, err)
		}
		if err == nil {
			b.Close()
		}
	}
}
