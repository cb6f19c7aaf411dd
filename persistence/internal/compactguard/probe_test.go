package compactguard

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// unchecked has the Badger of go.mod taken for another version, and returns the temporary directory.
func unchecked(t *testing.T) string {
	tmp, checked := t.TempDir(), Checked
	t.Setenv("TMPDIR", tmp)
	Checked = func() bool { return false }
	t.Cleanup(func() {
		Checked = checked
		probed.Store(false)
	})
	return tmp
}

func TestACompatibleBadgerPassesTheProbeAndLeavesNothing(t *testing.T) {
	tmp := unchecked(t)
	if err := CheckBadger(); err != nil || !probed.Load() {
		t.Fatalf("got %v, probed: %v", err, probed.Load())
	}
	if left, err := os.ReadDir(tmp); len(left) > 0 || err != nil {
		t.Errorf("the probe has left %v (%v)", left, err)
	}
}

func TestTheProbeNeedsNoWritableTemporaryDirectory(t *testing.T) {
	if _, err := os.Stat("/dev/shm"); err != nil {
		t.Skip(err)
	}
	t.Setenv("TMPDIR", filepath.Join(unchecked(t), "missing"))
	if err := CheckBadger(); err != nil {
		t.Error(err)
	}
}

func TestABadgerThatMisusesTheHookIsRefused(t *testing.T) {
	unchecked(t)
	installHook()
	guarded := syncManifest
	defer func() { syncManifest = guarded }()
	for name, hook := range map[string]func(*os.File) error{
		"it is not called":     (*os.File).Sync,
		"its error is dropped": func(f *os.File) error { _ = guarded(f); return nil },
	} {
		syncManifest = hook
		if err := CheckBadger(); err == nil || !strings.Contains(err.Error(), "does not fail") || !strings.Contains(err.Error(), "replace "+badgerModule) {
			t.Errorf("%s: got %v, want a refusal that names the fix", name, err)
		}
	}
}

func TestACommitOutsideTheFollowedLogFailsTheProbe(t *testing.T) {
	dir := t.TempDir()
	defer Forget(dir)
	db, g := open(t, dir)
	if err := os.WriteFile(filepath.Join(dir, "00002.mem"), nil, 0o600); err != nil { // Badger still writes the first
		t.Fatal(err)
	}
	if err := errors.Join(probeLog(db, g), db.Close()); err == nil || !strings.Contains(err.Error(), "write-ahead log") {
		t.Errorf("got %v, want an error about the log", err)
	}
}

func TestAnUncheckedBadgerMayReplaceItsManifestAtAnyChange(t *testing.T) {
	unchecked(t)
	dir := t.TempDir()
	defer Forget(dir)
	db, g := open(t, dir)
	putAndClose(t, db, 1)
	manifest, err := os.Stat(g.path)
	previous, previousErr := os.Stat(g.path + previousSuffix)
	if err := errors.Join(err, previousErr); err != nil || !os.SameFile(manifest, previous) {
		t.Errorf("the MANIFEST has no second link: %v", err)
	}
}
