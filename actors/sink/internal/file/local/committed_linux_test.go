package local

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/sink/internal/file"
)

func TestWithoutExtendedAttributesARecoverySavesWhatItTruncates(t *testing.T) {
	dir := t.TempDir()
	if err := unix.Mount("ramfs", dir, "ramfs", 0, ""); err != nil {
		t.Skipf("skipped: cannot mount a file system without extended attributes: %v", err)
	}
	defer func() { _ = unix.Unmount(dir, unix.MNT_DETACH) }()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	b, err := Open(file.Location{Dir: dir, Replays: true, Log: slog.New(slog.DiscardHandler)})
	must(err)
	defer b.Close()
	rec := file.Record{Dir: dir, Path: "a.tmp", Final: "a", Length: 4, Head: file.HeadOf([]byte("old\n"))}
	w, err := b.Stage(t.Context(), &rec)
	must(err)
	_, err = w.Write(t.Context(), []byte("old\nnew\n"))
	must(errors.Join(err, w.Close()))

	_, err = b.Recover(rec)
	must(err)
	var got []string
	names, _ := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range names {
		text, err := os.ReadFile(name)
		must(err)
		got = append(got, string(text))
	}
	if want := []string{"new\n", "old\n"}; !slices.Equal(got, want) {
		t.Errorf("the files %q hold %q, want %q", names, got, want)
	}
}
