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
	"github.com/sluicehq/sluice/persistence/internal/space"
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

// fillVolume leaves so many bytes free.
func fillVolume(t *testing.T, volume string, left int64) {
	t.Helper()
	_, free, err := space.Statfs(volume)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(volume, "foreign"), make([]byte, free-left), 0o600))
}

// The new format needs two blocks, and a step of the migration a write.
func TestAStoreOfAnEarlierFormatIsMigratedOnAFullVolume(t *testing.T) {
	tier.Medium(t)
	for name, c := range map[string]struct {
		killed bool
		lost   string // a file, so that the store needs a repair
		left   int64  // 0: the ballast is there
	}{
		"stopped":                      {},
		"killed":                       {killed: true},
		"without its ballast":          {left: 400 << 10},
		"without its checkpoint":       {lost: "witness"},
		"without its format":           {lost: "format"},
		"without its MANIFEST":         {lost: "badger/MANIFEST"},
		"killed, without its MANIFEST": {killed: true, lost: "badger/MANIFEST"},
	} {
		t.Run(name, func(t *testing.T) {
			volume := t.TempDir()
			if out, err := exec.Command("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", volume).CombinedOutput(); err != nil {
				t.Skipf("cannot mount a small volume: %v: %s", err, out)
			}
			t.Cleanup(func() { _ = exec.Command("umount", "-l", volume).Run() })
			from, dir := t.TempDir(), filepath.Join(volume, "store")
			s := open(t, from)
			l := openLog(t, s, "a", persistence.LogOptions{})
			submit(t, s, appendOf(l, 0, small, 1))
			must(t, s.AddGapForTest(l, 1, 5, "given up in a repair"))
			if c.killed {
				from = copyOf(t, from)
			}
			closeStore(t, s)
			must(t, os.Mkdir(dir, 0o700))
			copyTree(t, from, dir)
			giveOldFormat(t, dir, 1)
			if c.left == 0 {
				must(t, os.WriteFile(filepath.Join(dir, space.ReserveFileName), make([]byte, 12<<20), 0o600))
			}
			if c.lost != "" {
				must(t, os.Remove(filepath.Join(dir, c.lost)))
			}
			fillVolume(t, volume, c.left)

			if c.lost != "" {
				_, err := persistence.Repair(dir, true, persistence.Options{Keys: suiteKeys, Log: quiet, MinFree: 1 << 20, SkipChild: true})
				must(t, err)
			}
			s = open(t, dir, skipChild)
			defer closeStore(t, s)
			wantFormat(t, dir, 9)
			if c.lost != "badger/MANIFEST" { // small batches are lost with it
				wantMigrated(t, s)
			}
		})
	}
}
