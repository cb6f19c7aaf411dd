package persistence_test

import (
	"bytes"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/sparse"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/segment"
)

func allocatedBytes(t *testing.T, files []string) (total int64) {
	t.Helper()
	for _, path := range files {
		var st syscall.Stat_t
		must(t, syscall.Stat(path, &st))
		total += st.Blocks * 512
	}
	return total
}

// copiedBytes reads a snapshot of s, and returns its size without the holes, and its own estimate.
func copiedBytes(t *testing.T, s *persistence.Store) (copied, estimate int64) {
	t.Helper()
	p := snapshotOf(t, s)
	defer p.Close()
	must(t, p.Keys(func(page []persistence.KV) error {
		for _, kv := range page {
			copied += int64(len(kv.Key) + len(kv.Value))
		}
		return nil
	}))
	must(t, p.Segments(func(_ string, r io.Reader) error {
		return sparse.Each(r, make([]byte, 1000), func(_ int64, data []byte) error { copied += int64(len(data)); return nil })
	}))
	return copied, p.Info.Bytes
}

// mostlyDeadLogs leaves at least 300 kB of dead batches in each place that can have them.
func mostlyDeadLogs(t *testing.T, s *persistence.Store) (models []*modelLog) {
	add := func(name string, writes, count, size int) *modelLog {
		m := newModelLog(t, s, name)
		for range writes {
			must(t, s.Do(m.write(count, size)))
		}
		must(t, s.CheckpointForTest())
		models = append(models, m)
		return m
	}
	add("inline", 12, 7, 4000)
	add("own", 1, 20, 40_000)
	must(t, s.PackForTest(add("own, in a run", 1, 300, 17_000).l))
	add("compacted", 1, 20, 40_000).compact(t, 19, func() bool { return false })
	emptied := add("emptied", 1, 20, 40_000)
	must(t, s.ShareForTest(true))
	add("shared", 12, 7, 4000)
	must(t, s.PackForTest(add("packed", 12, 7, 4000).l))
	add("shared after a hole", 12, 7, 4000)
	add("deleted", 12, 7, 4000)
	must(t, s.DeleteLog("deleted"))
	models = models[:len(models)-1]
	for _, m := range models {
		must(t, s.Do(m.trim(len(m.batches)-2)))
	}
	must(t, s.Do(emptied.trim(2)))
	return models
}

func TestABackupAndItsRestoreTakeOnlyLiveBytes(t *testing.T) {
	tier.Medium(t)
	for name, c := range map[string]struct {
		from, to *encryption.Keyring
		punched  bool
	}{
		"plain":                 {},
		"encrypting":            {to: keyring("new")},
		"punched, reencrypting": {from: keyring("old"), to: keyring("new"), punched: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := open(t, t.TempDir(), withKeys(c.from), func(o *persistence.Options) { o.SegmentBytes = 2 << 20 })
			defer closeStore(t, s)
			models, limit := mostlyDeadLogs(t, s), int64(32<<10)
			for _, m := range models {
				for _, b := range m.batches {
					limit += int64(len(b.payload))
				}
			}
			if c.punched {
				reclaimAll(t, s)
			}
			dir := convert(t, s, c.to)
			if got := allocatedBytes(t, slices.Concat(segmentFiles(t, dir, "*"), segmentFiles(t, dir, "*/*"))); got > limit+128<<10 {
				t.Errorf("the restored segments take %d bytes, want about %d", got, limit)
			}
			for _, path := range segmentFiles(t, dir, "0000000[1-9]") {
				ids, err := segment.List(filepath.Dir(path))
				must(t, err)
				if holes, err := segment.Salvage(filepath.Dir(path), ids[0], func(*segment.Frame) error { return nil }); err != nil || len(holes) > 0 {
					t.Errorf("a repair would find damage in %s: %v, %v", filepath.Dir(path), holes, err)
				}
			}
			if r, err := persistence.Check(dir, persistence.Options{Log: quiet, Keys: c.to, SkipChild: true}); err != nil || len(r.Doubts) > 0 {
				t.Fatalf("check of the restored store: %v, %v", r.Doubts, err)
			}
			restored := open(t, dir, withKeys(c.to))
			defer closeStore(t, restored)
			for _, store := range []*persistence.Store{s, restored} {
				if copied, estimate := copiedBytes(t, store); copied > limit || estimate > limit || estimate < limit*3/4 {
					t.Errorf("a backup has %d bytes and announces %d, want nearly %d", copied, estimate, limit)
				}
			}
			again := restoreFrom(t, restored.Cipher(), snapshotOf(t, restored), true)
			must(t, again.EvictSharedForTest())
			for _, m := range models {
				l := m.open(t, restored)
				if _, _, err := l.Scrub(0, l.Next(), 1<<30); err != nil {
					t.Errorf("scrub of %s: %v", m.name, err)
				}
				m.l = m.open(t, again)
				must(t, again.Do(m.write(1, 40_000)))
				m.check(t, m.l)
			}
		})
	}
}

func TestOnlyDamageToLiveBatchesFailsABackup(t *testing.T) {
	tier.Medium(t)
	needsPlaintext(t)
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	must(t, s.ShareForTest(true))
	m := newModelLog(t, s, "a")
	m.fill(t, s, 100)
	must(t, s.Do(m.trim(50)))
	flipText(t, segmentFiles(t, dir, sharedFolder), m.text(20))
	m.check(t, m.open(t, restoreFrom(t, nil, snapshotOf(t, s), true)))
	flipText(t, segmentFiles(t, dir, sharedFolder), m.text(99))
	if _, damaged := errors.AsType[*persistence.ErrDamaged](readAndDiscard(snapshotOf(t, s))); !damaged {
		t.Error("a damaged batch in a shared segment was backed up")
	}
}

func TestDamageThatIsTrimmedDuringABackupFailsOnlyThatBackup(t *testing.T) {
	tier.Medium(t)
	needsPlaintext(t)
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	must(t, s.ShareForTest(true))
	m := newModelLog(t, s, "a")
	m.fill(t, s, 100)
	p := snapshotOf(t, s)
	flipText(t, segmentFiles(t, dir, sharedFolder), m.text(20))
	must(t, s.Do(m.trim(50)))
	if readAndDiscard(p) == nil {
		t.Error("a damaged batch was backed up as a live one")
	}
	p.Close()
	must(t, readAndDiscard(snapshotOf(t, s)))
}

func TestASlowBackupKeepsNeitherSharedSegmentsNorLaterBatches(t *testing.T) {
	tier.Medium(t)
	dir := t.TempDir()
	s := open(t, dir)
	defer closeStore(t, s)
	must(t, s.ShareForTest(true))
	m := newModelLog(t, s, "a")
	round := func() {
		m.fill(t, s, 500)
		must(t, s.EvictSharedForTest())
		must(t, s.Do(m.trim(len(m.batches)-100)))
		reclaimAll(t, s)
	}
	round()
	m.fill(t, s, 100)
	p, then := snapshotOf(t, s), *m
	links, err := filepath.Glob(filepath.Join(dir, "backup-links", "*"))
	must(t, err)
	round()
	pinned := allocatedBytes(t, links)
	round()
	round()
	if now, shared := allocatedBytes(t, links), segmentFiles(t, dir, sharedFolder); now > pinned || len(shared) > 0 {
		t.Errorf("the backup's links grew from %d to %d bytes, and the shared segments are %v", pinned, now, shared)
	}
	then.check(t, then.open(t, restoreFrom(t, s.Cipher(), p, true)))
}

// Earlier releases wrote holes as zeros, and so does a program that copies a snapshot's readers.
func TestZerosInABackupBecomeAHole(t *testing.T) {
	s, dir := open(t, t.TempDir()), t.TempDir()
	defer closeStore(t, s)
	m := newModelLog(t, s, "a")
	must(t, s.Do(m.write(20, 100_000)))
	must(t, s.Do(m.trim(19)))
	p := snapshotOf(t, s)
	r, err := persistence.BeginRestore(dir, p.Info, persistence.RestoreOptions{Options: persistence.Options{Keys: suiteKeys, Log: quiet}, Source: s.Cipher(), KeepOffsets: true})
	must(t, err)
	must(t, errors.Join(p.Keys(r.Set), p.Segments(func(name string, content io.Reader) error {
		b, err := io.ReadAll(content)
		return errors.Join(err, r.File(name, bytes.NewReader(b)))
	})))
	if got := allocatedBytes(t, segmentFiles(t, dir, "*")); got > 300_000 {
		t.Errorf("100 kB of live batches take %d bytes", got)
	}
	_, err = r.Finish()
	must(t, err)
	restored := open(t, dir)
	defer closeStore(t, restored)
	m.check(t, m.open(t, restored))
}
