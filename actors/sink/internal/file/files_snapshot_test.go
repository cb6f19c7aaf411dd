package file_test

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/actors/sink/api"
)

// A log channel does not go back with one node's disk, so it would not deliver those events again.
func TestTheStateOfAnOldDiskTruncatesNoCommittedEvent(t *testing.T) {
	if err := unix.Setxattr(t.TempDir(), "user.probe", []byte{1}, 0); err != nil {
		t.Skipf("skipped: no extended attributes: %v", err)
	}
	env, kept := envOf(t), api.State{}
	env.Keep = func(_ context.Context, state api.State) error {
		maps.Copy(kept, state)
		return nil
	}
	settings := map[string]string{"sink.rollInterval": "0", "lazyOpen": "true"}
	s, dir := rolling(t, env, settings)
	put(t, s, "one")
	snapshot := maps.Clone(kept)
	put(t, s, "two")
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, files(t, dir)[0]), []byte("one\ntwo\nuncommit"), 0o600); err != nil {
		t.Fatal(err)
	}

	env.State = snapshot
	s, _ = rolling(t, env, settings)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if got, want := linesOf(t, dir), []string{"one", "two"}; !slices.Equal(got, want) {
		t.Errorf("the file has %q, want %q", got, want)
	}
}
