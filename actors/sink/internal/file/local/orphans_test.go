package local_test

import (
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
	"github.com/sluicehq/sluice/actors/sink/internal/file/local"
)

// On NFS only a file that is open for writing can be locked. Others may write there
// from other machines.
func TestOnlyWhatNobodyElseWritesIsAdoptedOnNFS(t *testing.T) {
	dir, then := t.TempDir(), time.Now().Add(-time.Hour)
	for name, text := range map[string]string{"FlumeData.1700000000001.tmp": "left", "FlumeData.1700000000002.tmp": "being written elsewhere"} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, []byte(text), 0o600), os.Chtimes(path, then, then)); err != nil {
			t.Fatal(err)
		}
	}
	local.LockAs(t, func(fd, how int) error {
		if _, err := syscall.Write(fd, nil); err != nil {
			return err
		}
		var stat syscall.Stat_t
		if err := syscall.Fstat(fd, &stat); err != nil || stat.Size == int64(len("left")) {
			return err
		}
		return syscall.EWOULDBLOCK
	})
	b, err := local.Open(file.Location{Dir: dir, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	b.(file.OrphanAdopter).AdoptOrphans(t.Context(), func(name string) string { return strings.TrimSuffix(name, ".tmp") }, time.Now())
	got, err := fs.Glob(os.DirFS(dir), "*")
	if want := []string{"FlumeData.1700000000001", "FlumeData.1700000000002.tmp"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("files %v (%v), want %v", got, err, want)
	}
}
