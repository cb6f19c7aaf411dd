package persistence_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

// Offset commits go on until they are refused. Badger flushes and compacts
// meanwhile, and would end the process if it ran out of space.
func TestTheReserveRunsOutWithARefusalAndDeletionStillWorks(t *testing.T) {
	tier.Long(t)
	for _, left := range []int64{0, 45 << 20} {
		t.Run(fmt.Sprintf("%d MiB left", left>>20), func(t *testing.T) {
			volume := t.TempDir()
			if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=100m", "tmpfs", volume).CombinedOutput(); err != nil {
				t.Skipf("cannot mount a small volume: %v: %s", err, out)
			}
			t.Cleanup(func() { _ = exec.Command("umount", "-l", volume).Run() })
			dir := filepath.Join(volume, "store")
			reserve := func(o *persistence.Options) { o.MinFree = 64 << 20 }
			s := open(t, dir, reserve)
			offsets := openLog(t, s, "offsets", persistence.LogOptions{})
			submit(t, s, appendOf(openLog(t, s, "topic", persistence.LogOptions{}), 0, 1<<20, 1))
			disk, err := s.Disk()
			if err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(filepath.Join(volume, "foreign"), make([]byte, disk.Free-left), 0o600); err != nil {
				t.Fatal(err)
			}
			if disk, err := s.Disk(); err != nil || !disk.Full {
				t.Fatalf("disk %+v, %v; want it full", disk, err)
			}

			const size = 4 << 10
			n := 0
			for ; err == nil; n++ {
				if err = s.AdmitAs(persistence.PriorityProgress, size); err != nil {
					_ = s.Writable() // measures again: the refusal may rest on an estimate
					err = s.AdmitAs(persistence.PriorityProgress, size)
				}
				if err == nil {
					w := appendOf(offsets, n, size, 1)
					w.Admitted = true
					submit(t, s, w)
				}
			}
			if n--; !errors.Is(err, persistence.ErrNoSpace) || n < 500 {
				t.Fatalf("%d commits, then %v", n, err)
			}
			if err := s.DeleteLog("topic"); err != nil {
				t.Fatal(err)
			}
			if left > 0 { // closing would start the compaction that there is no room for
				if err := os.Remove(filepath.Join(volume, "foreign")); err != nil {
					t.Fatal(err)
				}
			}
			for i := range 6 { // each restart adds a table to level 0
				submit(t, s, &persistence.Write{Sets: []persistence.KV{{Key: []byte{0x20, 1}, Value: []byte{byte(i)}}}})
				closeStore(t, s)
				s = open(t, dir, reserve)
			}
			defer closeStore(t, s)
			expect(t, openLog(t, s, "offsets", persistence.LogOptions{}), seeds(n), func(int) int { return size })
		})
	}
}
