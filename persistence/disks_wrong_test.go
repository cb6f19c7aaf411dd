package persistence_test

import (
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

// beforeItsFirstDisk returns a stopped store whose main disk is back at a copy from before it got a, and a log on a.
func beforeItsFirstDisk(t *testing.T) (stoppedDisks, *modelLog) {
	root := t.TempDir()
	d := stoppedDisks{threeDisks: &threeDisks{t: t, main: root + "/main", a: root + "/a"}}
	d.start()
	t.Cleanup(d.stop)
	d.stop()
	older := d.copyOf(d.main)
	d.listed = []string{d.a}
	d.start()
	added := d.logOn(d.a, "added")
	d.stop()
	d.exchange(d.main, older)
	return d, added
}

func TestAMainDiskFromBeforeItsFirstDataDiskIsRefusedAndRepaired(t *testing.T) {
	tier.Medium(t)
	d, added := beforeItsFirstDisk(t)
	before := d.tree()
	_, err := tryOpen(t, d.main, d.options)
	if wantErrorWith(t, err, "older than the data disk "+d.a); !maps.Equal(before, d.tree()) {
		t.Fatal("the refused start has changed files")
	}
	must(t, d.repair())
	d.start(added)
	added.wantWithout(t, 0, 0)
}

func TestARepairDoesNotMixTheLogsOfAMainDiskThatRanOnAlone(t *testing.T) {
	tier.Medium(t)
	d, _ := beforeItsFirstDisk(t)
	d.listed = nil
	d.start()
	other := d.logOn(d.main, "other")
	d.stop()
	d.listed = []string{d.a}
	files := d.files(d.a)
	wantErrorWith(t, d.repair(), "is of the log added, not other")
	d.listed = nil
	if d.start(other); files == 0 || d.files(d.a) != files {
		t.Errorf("the disk has %d of %d files", d.files(d.a), files)
	}
	other.wantWithout(t, 0, 0)
}

func TestACopyWithOnlyTheSmallFilesIsNoNewStore(t *testing.T) {
	dir := t.TempDir()
	closeStore(t, open(t, dir))
	if !persistence.StoppedCleanly(dir) {
		t.Error("a closed store has not stopped cleanly")
	}
	for _, name := range []string{"badger", "segments", "witness"} {
		must(t, os.RemoveAll(filepath.Join(dir, name)))
	}
	_, err := tryOpen(t, dir)
	wantErrorWith(t, err, "is damaged")
}

func TestTheSegmentsFolderOfAStoppedStoreCanBecomeALink(t *testing.T) {
	dir, moved := t.TempDir(), filepath.Join(t.TempDir(), "segments")
	s := open(t, dir)
	m := newModelLog(t, s, "a")
	must(t, s.Do(m.write(2, 20_000)))
	closeStore(t, s)
	must(t, os.Rename(filepath.Join(dir, "segments"), moved))
	must(t, os.Symlink(moved, filepath.Join(dir, "segments")))
	for range 2 {
		s = open(t, dir)
		m.l = m.open(t, s)
		m.wantWithout(t, 0, 0)
		closeStore(t, s)
	}
}

func TestAMissingDiskWhosePathIsTakenIsListedApart(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	d.exchange(d.a, d.b)
	d.listed = []string{d.a}
	must(t, os.Rename(d.b, d.b+".away"))
	d.start(d.onB)
	if here, missing := d.info(d.a), d.info(d.a+".replaced-1"); here.Offline != "" || missing.Offline == "" {
		t.Errorf("the disks are %+v", d.Disks())
	}
	d.stop()
	must(t, os.Rename(d.b+".away", d.b))
	d.listed = []string{d.a, d.b}
	d.start(d.onA, d.onB, d.spanning)
	d.mustWork(d.onA, d.onB, d.spanning)
}
