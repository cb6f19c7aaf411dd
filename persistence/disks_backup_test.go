package persistence_test

import (
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/internal/backup"
)

// restoreTarget is where a snapshot is restored to.
type restoreTarget struct {
	main  string
	disks []string
	keys  *encryption.Keyring
}

func newRestoreTarget(t *testing.T, disks int, keys *encryption.Keyring) restoreTarget {
	to := restoreTarget{main: t.TempDir(), keys: keys}
	for range disks {
		to.disks = append(to.disks, t.TempDir())
	}
	return to
}

func (to restoreTarget) options(o *persistence.Options) {
	o.Disks, o.Keys, o.Log, o.MainDiskLogs = to.disks, to.keys, quiet, []string{"metadata"}
}

func (to restoreTarget) begin(from *persistence.Store, p *persistence.Snapshot) (*persistence.Restore, error) {
	o := persistence.RestoreOptions{Source: from.Cipher(), KeepOffsets: true}
	to.options(&o.Options)
	return persistence.BeginRestore(to.main, p.Info, o)
}

// fill is all of a restore but its Finish.
func (to restoreTarget) fill(t *testing.T, from *persistence.Store) *persistence.Restore {
	t.Helper()
	p := snapshotOf(t, from)
	defer p.Close()
	r, err := to.begin(from, p)
	must(t, err)
	must(t, errors.Join(p.Keys(r.Set), p.Segments(r.File)))
	return r
}

func (to restoreTarget) restore(t *testing.T, from *persistence.Store) *persistence.Store {
	t.Helper()
	_, err := to.fill(t, from).Finish()
	must(t, err)
	s := open(t, to.main, to.options)
	t.Cleanup(func() { closeStore(t, s) })
	return s
}

func wantErrorWith(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

// moveAll needs synctest.
func moveAll(t *testing.T, s *persistence.Store, l *persistence.Log, to string) {
	t.Helper()
	must(t, s.MoveLog(l, to))
	if time.Sleep(3 * time.Second); l.Location().Moving {
		t.Fatalf("the log is at %+v, want all of it in %s", l.Location(), to)
	}
}

func TestABackupRestoresWholeLogsOntoAnyNumberOfDisks(t *testing.T) {
	tier.Long(t)
	d := openThreeDisks(t)
	logs := []*modelLog{d.logOn(d.a, "x"), d.logOn(d.a, "y"), d.logOn(d.b, "z"), d.logOn(d.main, "w"), d.logOn(d.main, "metadata")}
	submit(t, d.Store, appendOf(openLog(t, d.Store, "channel", persistence.LogOptions{}), 0, 50_000, 1))
	for _, to := range []restoreTarget{newRestoreTarget(t, 0, nil), newRestoreTarget(t, 3, nil), newRestoreTarget(t, 1, keyring("new"))} {
		s, used := to.restore(t, d.Store), map[string]bool{}
		for _, m := range logs {
			m.check(t, m.open(t, s))
			at := m.open(t, s).Location()
			if used[at.Dir] = true; len(at.Bytes) != 1 || at.Bytes[at.Dir] == 0 {
				t.Errorf("log %s is at %+v, want all of it on the disk that it writes to", m.name, at)
			}
		}
		if len(used) != len(to.disks)+1 {
			t.Errorf("with %d data disks: logs in %v", len(to.disks), used)
		}
		for _, disk := range to.disks {
			if files, _ := filepath.Glob(disk + "/disk.segments/0000000[56]-*"); files != nil {
				t.Errorf("the metadata or the channel has left the main disk: %v", files)
			}
		}
	}
}

func TestABackupSurvivesMovesAndLeavesNoLinks(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		in, out := d.logOn(d.a, "in"), d.logOn(d.main, "out")
		p := snapshotOf(t, d.Store)
		links, _ := filepath.Glob(d.a + "/disk.segments/backup-*")
		moveAll(t, d.Store, in.l, d.main)
		moveAll(t, d.Store, out.l, d.b)
		s := restoreFrom(t, d.Cipher(), p, true)
		in.check(t, in.open(t, s))
		out.check(t, out.open(t, s))
		if len(links) == 0 || d.files(d.a) != 0 {
			t.Fatalf("the backup has made the links %v, and left %d files", links, d.files(d.a))
		}
		d.stop()
		must(t, os.WriteFile(links[0], nil, 0o600))
		if d.start(); d.files(d.a) != 0 {
			t.Error("a start keeps the link that a crash has left")
		}
	})
}

func TestABackupFailsWithoutADisk(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		d.logOn(d.a, "hit")
		p := snapshotOf(t, d.Store)
		during := p.Segments(func(_ string, content io.Reader) error {
			must(t, os.RemoveAll(d.a))
			time.Sleep(2 * time.Second)
			_, err := io.Copy(io.Discard, content)
			return err
		})
		p.Close()
		_, after := d.Snapshot()
		mustBeOffline(t, during, after)
		wantErrorWith(t, after, "log hit: disk "+d.a)
		must(t, d.DeleteLog("hit"))
		must(t, readAndDiscard(snapshotOf(t, d.Store)))
	})
}

func TestABackupGivesWayOnAFullDataDisk(t *testing.T) {
	tier.Medium(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		m := d.logOn(d.a, "big")
		for range 4 {
			must(t, d.Do(m.write(4, backup.SnapshotPinnedMax/16)))
		}
		p := snapshotOf(t, d.Store)
		m.l.FillDiskForTest()
		must(t, errors.Join(d.DeleteLog("big"), d.TendForTest()))
		synctest.Wait()
		wantErrorWith(t, readAndDiscard(p), d.a+": "+persistence.ErrNoSpace.Error())
	})
}

func TestARestoreTakesNoDiskOfAnotherStore(t *testing.T) {
	tier.Medium(t)
	// On a real clock, the running store's probe would sometimes change the files that are compared.
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		d.logOn(d.a, "x")
		p, unmarked, to := snapshotOf(t, d.Store), t.TempDir(), newRestoreTarget(t, 2, suiteKeys)
		must(t, os.CopyFS(unmarked+"/disk.segments", os.DirFS(d.a+"/disk.segments")))
		alias := t.TempDir() + "/alias"
		must(t, os.Symlink(to.disks[0], alias))
		synctest.Wait()
		before := readTree(t, d.a)
		for disk, want := range map[string]string{d.a: "belongs to", d.b: "belongs to", d.main: "main directory", unmarked: "holds segments", to.main + "/x": "inside", alias: "listed twice"} {
			to.disks[1] = disk
			_, err := to.begin(d.Store, p)
			wantErrorWith(t, err, want)
			if len(readTree(t, to.main))+len(readTree(t, to.disks[0])) > 0 || !maps.Equal(before, readTree(t, d.a)) {
				t.Fatalf("the refusal of %s has changed files", disk)
			}
		}
	})
}

func TestAnInterruptedRestoreOntoDisksRunsAgain(t *testing.T) {
	tier.Medium(t)
	d := openThreeDisks(t)
	logs := []*modelLog{d.logOn(d.a, "x"), d.logOn(d.a, "y"), d.logOn(d.b, "z")}
	to := newRestoreTarget(t, 2, suiteKeys)
	r, killed := to.fill(t, d.Store), map[string]string{}
	for _, dir := range append(to.disks, to.main) {
		killed[dir] = t.TempDir() + "/copy"
		must(t, os.CopyFS(killed[dir], os.DirFS(dir)))
	}
	must(t, r.Abort())
	for dir, copied := range killed {
		must(t, errors.Join(os.Remove(dir), os.Rename(copied, dir))) // Abort has emptied it
	}
	dropped := to.disks[1]
	to.disks = to.disks[:1]
	s := to.restore(t, d.Store)
	for _, m := range logs {
		m.check(t, m.open(t, s))
	}
	must(t, os.Remove(dropped))
}

func TestNoPlaintextReachesADataDisk(t *testing.T) {
	tier.Medium(t)
	needsPlaintext(t)
	synctest.Test(t, func(t *testing.T) {
		d := openThreeDisks(t)
		logs := []*modelLog{d.logOn(d.a, "secret-x"), d.logOn(d.a, "secret-y"), d.logOn(d.a, "secret-z")}
		payload := string(content(t, logs[0].l)[0][200:232])
		holdsPlaintext := func(dirs ...string) (found bool) {
			for _, dir := range dirs {
				for _, file := range readTree(t, dir) {
					found = found || strings.Contains(file, payload) || strings.Contains(file, "secret-")
				}
			}
			return found
		}
		to := newRestoreTarget(t, 2, keyring("old"))
		s := to.restore(t, d.Store)
		if !holdsPlaintext(d.a) || holdsPlaintext(to.disks...) {
			t.Fatal("want plaintext on the plain store's disk alone")
		}
		closeStore(t, s)
		to.keys = keyring("new", "old")
		s = open(t, to.main, to.options)
		defer closeStore(t, s)
		m := logs[0]
		m.l = m.open(t, s)
		for _, dir := range append(to.disks, to.main) {
			must(t, s.Do(m.write(2, 20_000)))
			moveAll(t, s, m.l, dir)
			if m.check(t, m.l); holdsPlaintext(append(to.disks, to.main+"/segments")...) {
				t.Fatalf("plaintext after a move to %s", dir)
			}
		}
	})
}
