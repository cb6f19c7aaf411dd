package persistence_test

import (
	"errors"
	"testing"

	"github.com/sluicehq/sluice/e2e/tier"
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
