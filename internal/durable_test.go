package internal_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/durable"
)

func TestReplaceSyncsTheDirectoryAfterTheRenameAndLeavesNoOtherFile(t *testing.T) {
	dir := t.TempDir()
	path, failed := filepath.Join(dir, "f"), errors.New("fsync failed")
	if err := os.WriteFile(path+".new", []byte("left by a crash"), 0o666); err != nil {
		t.Fatal(err)
	}
	for _, temp := range []string{path + ".new", ""} {
		var seen []byte
		err := durable.File{Path: path, Mode: 0o640, Temp: temp, SyncDir: func(string) error {
			seen, _ = os.ReadFile(path)
			return failed
		}}.Replace([]byte("by " + temp))
		if !errors.Is(err, failed) || string(seen) != "by "+temp {
			t.Errorf("Temp %q: got %v, and %q at the directory's fsync", temp, err, seen)
		}
		info, err := os.Stat(path)
		if names, _ := os.ReadDir(dir); err != nil || len(names) != 1 || info.Mode() != 0o640 {
			t.Errorf("Temp %q: got %v, %v, %v; want one file with mode 0640", temp, names, info, err)
		}
	}
}

func TestAFailedReplaceLeavesNothingBehind(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "d"), 0o700); err != nil {
		t.Fatal(err)
	}
	err := durable.File{Path: filepath.Join(dir, "d")}.Replace([]byte("x"))
	if names, _ := os.ReadDir(dir); err == nil || len(names) != 1 {
		t.Errorf("replace a directory: got %v and %v; want an error and only the directory", err, names)
	}
}

func TestAWaitForALockEndsWithItsLimitOrContext(t *testing.T) {
	dir := t.TempDir()
	unlock, err := durable.AwaitLock(t.Context(), dir, 0)
	if err != nil || !durable.Locked(dir) {
		t.Fatalf("a free directory is not locked: %v", err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	for limit, ctx := range map[time.Duration]context.Context{time.Millisecond: t.Context(), time.Hour: ended} {
		noop, err := durable.AwaitLock(ctx, dir, limit)
		if noop(); !errors.Is(err, syscall.EWOULDBLOCK) || !durable.Locked(dir) {
			t.Errorf("limit %s: got %v, want EWOULDBLOCK and the first lock kept", limit, err)
		}
	}
	unlock()
	if durable.Locked(dir) || durable.Locked(filepath.Join(dir, "missing")) {
		t.Error("an unlocked or missing directory counts as locked")
	}
}
