package persistence_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

func TestCorruptDamagesOneBatchOnTheDisk(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for where, size := range map[string]int{"Badger": 200, "segment": 100 << 10} {
		t.Run(where, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			s.EnableZeroCopy()
			l := openLog(t, s, "a", persistence.LogOptions{})
			for n := range 3 {
				submit(t, s, appendOf(l, n, size, 10))
			}
			if err := l.Corrupt(30); err == nil {
				t.Error("corrupted an offset after the end")
			}
			if err := l.Corrupt(15); err != nil {
				t.Fatal(err)
			}
			if err := l.Corrupt(12); err == nil {
				t.Error("corrupted the same batch again, which repairs it")
			}
			for range 2 {
				var files persistence.FileBatches
				_, err := l.ReadZeroCopy(0, 30, 1<<20, nil, &files)
				files.Truncate(0)
				if d, ok := errors.AsType[*persistence.ErrDamaged](err); !ok || d.Doubts[0].First != 10 || d.Doubts[0].Next != 20 {
					t.Errorf("read: %v, want damage in offsets 10 to 19", err)
				}
				if data, err := l.ReadBatches(20, 30, 1<<20, nil); err != nil || len(data) != size {
					t.Errorf("the next batch: %d bytes, %v", len(data), err)
				}
				closeStore(t, s)
				s = open(t, dir)
				l = openLog(t, s, "a", persistence.LogOptions{})
			}
			closeStore(t, s)
		})
	}
}

func TestAReadServesTheBatchesAroundADamagedOne(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	s := open(t, t.TempDir())
	defer closeStore(t, s)
	s.EnableZeroCopy()
	for where, size := range map[string]int{"Badger": 100, "shared": 100, "run": 2000, "own": 20_000, "generation": 5000} {
		m := newModelLog(t, s, where)
		must(t, s.ShareForTest(where == "shared"))
		for range 6 {
			must(t, s.Do(m.write(5, size)))
		}
		switch must(t, s.CheckpointForTest()); where {
		case "run":
			must(t, s.PackForTest(m.l))
		case "generation":
			m.compact(t, 29, func() bool { return false })
		}
		must(t, m.l.Corrupt(20))
		entries, data, err := m.l.ReadEntries(0, 30, 1<<20)
		if len(entries) != 20 || !bytes.HasSuffix(data, m.batches[19].payload) || !errors.As(err, new(*persistence.ErrDamaged)) {
			t.Errorf("%s: %d batches, %v; want 20 and the damage", where, len(entries), err)
		}
		var files persistence.FileBatches
		if copied, err := m.l.ReadZeroCopy(0, 30, 1<<20, nil, &files); len(copied)+files.Bytes() != len(data) || err == nil {
			t.Errorf("%s: zero-copy gives %d bytes, %v; want %d and the damage", where, len(copied)+files.Bytes(), err, len(data))
		}
		files.Truncate(0)
		if entries, _, err := m.l.ReadEntries(21, 30, 1<<20); len(entries) != 9 || err != nil {
			t.Errorf("%s: %d batches after the damage, %v; want 9", where, len(entries), err)
		}
	}
}
