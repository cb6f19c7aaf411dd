package backup_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/channelstate"
	"github.com/sluicehq/sluice/runtime/backup"
	"github.com/sluicehq/sluice/runtime/internal/migrate"
)

// The steps of runtime/internal/migrate are tested here, because a restore runs them too.

var incarnationKey, runsKey = persistence.NodeKey("incarnation"), persistence.NodeKey("runs")

func numbers(all ...uint64) (b []byte) {
	for _, n := range all {
		b = binary.BigEndian.AppendUint64(b, n)
	}
	return b
}

// oldDirectory has format 1 and the incarnation 30. Of the three batches in each of its channels, c1 has
// delivered two and c2 none; the cursor of c3 is damaged.
func oldDirectory(t *testing.T, runs []byte) string {
	t.Helper()
	dir := t.TempDir()
	s, err := persistence.Open(dir, quiet)
	must(t, err)
	w := &persistence.Write{Sets: []persistence.KV{
		{Key: incarnationKey, Value: numbers(30)},
		{Key: persistence.ChannelKey("a1", "c1", "cursor"), Value: channelstate.New(2).AppendCursor(nil)},
		{Key: persistence.ChannelKey("a1", "c3", "cursor"), Value: []byte("scribble")},
	}}
	if runs != nil {
		w.Sets = append(w.Sets, persistence.KV{Key: runsKey, Value: runs})
	}
	for _, channel := range []string{"c1", "c2", "c3"} {
		l, err := s.OpenLog("channel/a1/"+channel, persistence.LogOptions{})
		must(t, err)
		for range 3 {
			w.Appends = append(w.Appends, persistence.Append{Log: l, Count: 1, Payload: bytes.Clone(payload)})
		}
	}
	must(t, errors.Join(s.Do(w), s.Close()))
	must(t, os.WriteFile(filepath.Join(dir, "format"), []byte(checksum.Line("sluice store 1")), 0o600))
	return dir
}

func wantMigrated(t *testing.T, dir string, steps []persistence.Migration, runs []byte) {
	t.Helper()
	o := quiet
	o.Migrations, o.SkipChild = steps, true
	s, err := persistence.Open(dir, o)
	must(t, err)
	defer func() { must(t, s.Close()) }()
	for channel, want := range map[string]int{"c1": 2, "c2": 0, "c3": 0} {
		if got := s.FindLog("channel/a1/" + channel).Start(); int(got) != want {
			t.Errorf("channel %s starts at %d, want %d", channel, got, want)
		}
	}
	got, _, _ := s.Get(runsKey)
	if _, left, _ := s.Get(incarnationKey); left || !bytes.Equal(got, runs) {
		t.Errorf("the runs are %x, want %x; the incarnation is left: %v", got, runs, left)
	}
}

func TestTheMigrationListsTheLastIncarnation(t *testing.T) {
	for name, c := range map[string]struct{ listed, want []byte }{
		"no list":                {nil, numbers(30)},
		"a whole list":           {numbers(10, 20, 30), numbers(10, 20, 30)},
		"an earlier release ran": {numbers(10, 20), numbers(30)},
	} {
		t.Run(name, func(t *testing.T) { wantMigrated(t, oldDirectory(t, c.listed), migrate.Steps(), c.want) })
	}
}

func TestEachStepOfTheMigrationCanBeInterruptedAndRepeated(t *testing.T) {
	for i, step := range migrate.Steps() {
		t.Run(step.Name, func(t *testing.T) {
			dir, killed := oldDirectory(t, numbers(20, 30)), errors.New("killed")
			o := quiet
			o.Migrations, o.SkipChild = migrate.Steps(), true
			o.Migrations[i].Run = func(s *persistence.Store, p persistence.MigrationProgress) error {
				return errors.Join(step.Run(s, p), killed)
			}
			for range 2 {
				if _, err := persistence.Open(dir, o); !errors.Is(err, killed) {
					t.Fatalf("open: %v, want %v", err, killed)
				}
			}
			wantMigrated(t, dir, migrate.Steps(), numbers(20, 30))
		})
	}
}

func TestABackupLeavesAnOldDirectoryAndItsRestoreIsMigrated(t *testing.T) {
	from, to := oldDirectory(t, nil), t.TempDir()
	stream, err := backup.OpenStopped(from, backup.Header{}, quiet)
	must(t, err)
	must(t, errors.Join(restore(t, stream, to), stream.Close()))
	if text, _ := os.ReadFile(filepath.Join(from, "format")); !bytes.HasPrefix(text, []byte("sluice store 1 ")) {
		t.Errorf("after a backup the format is %q", text)
	}
	wantMigrated(t, to, nil, numbers(30))
}
