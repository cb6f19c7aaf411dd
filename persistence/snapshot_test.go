package persistence_test

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
)

func snapshotOf(t *testing.T, s *persistence.Store) *persistence.Snapshot {
	t.Helper()
	p, err := s.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	return p
}

// restoreFrom reads p to its end, and opens the store that is restored from it.
func restoreFrom(t *testing.T, source *encryption.Cipher, p *persistence.Snapshot, keepOffsets bool) *persistence.Store {
	t.Helper()
	dir := t.TempDir()
	r, err := persistence.BeginRestore(dir, p.Info, persistence.RestoreOptions{Options: persistence.Options{Keys: suiteKeys, Log: quiet}, Source: source, KeepOffsets: keepOffsets})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(p.Keys(r.Set), p.Segments(r.File)); err != nil {
		t.Fatal(err)
	}
	p.Close()
	if _, err := r.Finish(); err != nil {
		t.Fatal(err)
	}
	s := open(t, dir)
	t.Cleanup(func() { closeStore(t, s) })
	return s
}

func readAndDiscard(p *persistence.Snapshot) error {
	if err := p.Keys(func([]persistence.KV) error { return nil }); err != nil {
		return err
	}
	return p.Segments(func(_ string, r io.Reader) error {
		_, err := io.Copy(io.Discard, r)
		return err
	})
}

func tinySegments(o *persistence.Options) { o.SegmentBytes, o.Threshold = 64<<10, 1<<10 }

// mixedSize alternates between batches for Badger and for segments.
func mixedSize(n int) int { return 100 + n%2*20_000 }

func TestSnapshotSurvivesTrimCompactionAndDeletion(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir, tinySegments)
	defer closeStore(t, s)
	logs, want := map[string]*persistence.Log{}, map[string][]stored{}
	for _, name := range []string{"trimmed", "compacted", "deleted"} {
		logs[name] = openLog(t, s, name, persistence.LogOptions{})
		for n := range 20 {
			submit(t, s, appendOf(logs[name], n, 20_000, 1))
		}
	}
	if err := rewriteBelow(logs["compacted"], 10); err != nil {
		t.Fatal(err)
	}
	for name, l := range logs {
		want[name] = mustWalk(t, l)
	}

	p := snapshotOf(t, s)
	segments, _ := filepath.Glob(filepath.Join(dir, "segments", "*", "*.seg"))
	submit(t, s, &persistence.Write{Trims: []persistence.Trim{{Log: logs["trimmed"], To: 19}}})
	submit(t, s, appendOf(logs["trimmed"], 20, 20_000, 1))
	if err := errors.Join(rewriteBelow(logs["compacted"], 19), s.DeleteLog("deleted"), s.TendForTest()); err != nil {
		t.Fatal(err)
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "segments", "*", "*.seg")); len(left) > len(segments)/2 {
		t.Fatalf("%d of %d segments are left: the snapshot holds up retention", len(left), len(segments))
	}

	restored := restoreFrom(t, s.Cipher(), p, true)
	for name := range logs {
		if got := mustWalk(t, openLog(t, restored, name, persistence.LogOptions{})); !slices.Equal(got, want[name]) {
			t.Errorf("%s: restored %v, want %v", name, got, want[name])
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "backup-links")); !os.IsNotExist(err) {
		t.Errorf("the hard links of a closed snapshot are still there: %v", err)
	}
}

// The writer stores a key only after the interval log has acknowledged the matching batch, as a
// transaction commits only after its records.
func TestSnapshotOfIntervalLogHoldsAllThatWasAcknowledged(t *testing.T) {
	tier.Slow(t)
	s := open(t, t.TempDir(), tinySegments)
	defer closeStore(t, s)
	interval := persistence.LogOptions{Flush: persistence.Interval(time.Hour)}
	l, key := openLog(t, s, "interval", interval), persistence.NodeKey("acknowledged")
	for n := range 10 {
		submit(t, s, appendOf(l, n, mixedSize(n), 1))
	}
	var writer sync.WaitGroup
	writer.Go(func() {
		for n := 10; n < 200; n++ {
			err := try(s, appendOf(l, n, mixedSize(n), 1))
			if err := errors.Join(err, try(s, &persistence.Write{Sets: []persistence.KV{{Key: key, Value: []byte{byte(n + 1)}}}})); err != nil {
				t.Error(err)
			}
		}
	})
	defer writer.Wait()
	acknowledged := l.Next()
	restored := restoreFrom(t, s.Cipher(), snapshotOf(t, s), true)
	if v, ok, err := restored.Get(key); err != nil {
		t.Fatal(err)
	} else if ok {
		acknowledged = max(acknowledged, record.Offset(v[0]))
	}
	got := openLog(t, restored, "interval", interval)
	if got.Next() < acknowledged {
		t.Errorf("the restored log ends at %d, want %d or more", got.Next(), acknowledged)
	}
	expect(t, got, seeds(int(got.Next())), mixedSize)
}

func TestRestoreContinuesBeyondOffsetsAssignedSince(t *testing.T) {
	s := open(t, t.TempDir())
	defer closeStore(t, s)
	l := openLog(t, s, "c", persistence.LogOptions{})
	submit(t, s, appendOf(l, 0, 100, 1))
	p := snapshotOf(t, s)
	p.Info.Taken = p.Info.Taken.Add(-time.Hour)
	submit(t, s, appendOf(l, 1, 100, 1_000_000_000))

	restored := restoreFrom(t, s.Cipher(), p, false)
	got := openLog(t, restored, "c", persistence.LogOptions{})
	w := appendOf(got, 1, 100, 1)
	submit(t, restored, w)
	if w.Appends[0].Base < l.Next() {
		t.Errorf("offset %d is assigned again: the original reached %d", w.Appends[0].Base, l.Next())
	}
	expect(t, got, seeds(2), func(int) int { return 100 })
}

func TestSnapshotReportsADamagedOrMissingSegment(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"missing": os.Remove,
		"flipped": func(path string) error {
			b, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			b[len(b)/2] ^= 1
			return os.WriteFile(path, b, 0o600)
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir, tinySegments)
			defer closeStore(t, s)
			l := openLog(t, s, "c", persistence.LogOptions{})
			for n := range 10 {
				submit(t, s, appendOf(l, n, 20_000, 1))
			}
			if err := damage(filepath.Join(dir, "segments", "00000001", "00000002.seg")); err != nil {
				t.Fatal(err)
			}
			var damaged *persistence.ErrDamaged
			if err := readAndDiscard(snapshotOf(t, s)); !errors.As(err, &damaged) {
				t.Errorf("got %v, want *ErrDamaged", err)
			}
		})
	}
}

func TestOneSnapshotAtATimeAndNoneAfterClose(t *testing.T) {
	s := open(t, t.TempDir())
	first := snapshotOf(t, s)
	if _, err := s.Snapshot(); !errors.Is(err, persistence.ErrSnapshotOpen) {
		t.Errorf("a second snapshot: got %v, want ErrSnapshotOpen", err)
	}
	first.Close()
	second := snapshotOf(t, s)
	closeStore(t, s)
	if err := readAndDiscard(second); !errors.Is(err, persistence.ErrClosed) {
		t.Errorf("a snapshot of a closed store: got %v, want ErrClosed", err)
	}
}
