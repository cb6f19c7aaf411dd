package persistence_test

import (
	"bytes"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// stoppedDisks is a closed store with a log on a, a compacted one on b, and one with its offsets
// 10 to 19 on a and the others on b.
type stoppedDisks struct {
	*threeDisks
	onA, onB, spanning *modelLog
}

func newStoppedDisks(t *testing.T) stoppedDisks {
	d := stoppedDisks{threeDisks: openThreeDisks(t)}
	d.onA, d.onB, d.spanning = d.logOn(d.a, "onA"), d.logOn(d.b, "onB"), newModelLog(t, d.Store, "spanning")
	d.onB.compact(t, 10, func() bool { return false })
	for _, disk := range []int{2, 1, 2} {
		d.spanning.l.SetHomeForTest(disk)
		must(t, d.Do(d.spanning.write(10, 20_000)))
	}
	d.stop()
	return d
}

func (d stoppedDisks) check(disks ...string) persistence.Report {
	d.t.Helper()
	o, before := repairOptions(), d.tree()
	o.Disks = disks
	r, err := persistence.Check(d.main, o)
	if must(d.t, err); !maps.Equal(before, d.tree()) {
		d.t.Fatal("the check has changed files")
	}
	return r
}

// tree returns the time of each file, and the target of each link, on all disks.
func (d stoppedDisks) tree() map[string]string {
	files := map[string]string{}
	must(d.t, filepath.Walk(filepath.Dir(d.main), func(path string, info fs.FileInfo, err error) error {
		files[path], _ = os.Readlink(path)
		if err == nil && info.Mode().IsRegular() && info.Name() != "lock" {
			files[path] = info.ModTime().String()
		}
		return err
	}))
	return files
}

func (d stoppedDisks) repair(lost ...string) error {
	o := repairOptions()
	o.Disks, o.LostDisks, o.KeepReplicated = d.listed, lost, true
	_, err := persistence.Repair(d.main, true, o)
	return err
}

func (d stoppedDisks) unmountA() { must(d.t, os.Rename(d.a, d.a+".away")) }

// startRepaired starts the store, in which nothing may be damaged or offline.
func (d stoppedDisks) startRepaired() {
	d.t.Helper()
	if r := d.check(); len(r.Doubts) > 0 {
		d.t.Fatalf("after the repair: %v", r.Doubts)
	}
	d.start(d.onA, d.onB, d.spanning)
	must(d.t, errors.Join(d.onA.l.Offline(), d.onB.l.Offline(), d.spanning.l.Offline()))
	if all := d.Disks(); len(all) != len(d.listed)+1 || slices.ContainsFunc(all, func(i persistence.DiskInfo) bool { return i.Offline != "" }) {
		d.t.Fatalf("the disks are %+v", all)
	}
}

// wantWithout checks that the log has all its batches except those in [first, next).
func (m *modelLog) wantWithout(t *testing.T, first, next int) {
	t.Helper()
	got := slices.DeleteFunc(content(t, m.l), func(b []byte) bool { return record.Batch(b).Blank() })
	want := slices.Delete(slices.Clone(m.batches), first, next)
	if !slices.EqualFunc(got, want, func(got []byte, want modelBatch) bool { return bytes.Equal(got, want.payload) }) {
		t.Errorf("%s has %d batches, want these %d", m.name, len(got), len(want))
	}
}

func TestACheckNamesExactlyWhatNeedsAMissingDisk(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	if r := d.check(); len(r.Doubts) > 0 || len(r.Disks) != 3 || r.Disks[1].Segments != d.files(d.a) || r.Disks[1].Bytes < 600_000 {
		t.Fatalf("an intact store: %+v", r)
	}
	_, err := persistence.Check(d.b, repairOptions())
	wantErrorWith(t, err, d.main)
	d.unmountA()
	r, needs := d.check(), "needs the disk "+d.a
	want := []persistence.Doubt{{Log: "onA", Next: 320, What: needs}, {Log: "spanning", First: 10, Next: 20, What: needs}}
	if len(r.Doubts) != 3 || !slices.Equal(r.Doubts[:2], want) || !r.Disks[1].Missed() || r.Logs[2].Records != 20 {
		t.Errorf("got %+v, want the losses %v and the disk", r, want)
	}
	if r := d.check(d.a+".away", d.b); len(r.Doubts) > 0 {
		t.Errorf("with the disk at another path: %v", r.Doubts)
	}
}

func TestARepairGivesUpALostDiskAndKeepsTheRest(t *testing.T) {
	tier.Long(t)
	for _, startedWithout := range []bool{false, true} {
		d := newStoppedDisks(t)
		if d.unmountA(); startedWithout {
			d.start()
			d.stop()
		}
		must(t, d.repair())
		d.listed = []string{d.b}
		d.startRepaired()
		d.onA.wantWithout(t, 0, 320)
		d.onB.wantWithout(t, 0, 0)
		d.spanning.wantWithout(t, 10, 20)
		if d.onA.l.Next() < d.onA.next {
			t.Errorf("the log continues at %d, which was assigned", d.onA.l.Next())
		}
	}
}

func TestARepairTruncatesAReplicaAtItsLostDisk(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	d.start(d.spanning)
	members, err := proto.Marshal(&raftpb.ConfState{Voters: []uint64{1, 2, 3}})
	must(t, errors.Join(err, d.Do(&persistence.Write{Sets: []persistence.KV{{Key: d.spanning.l.StateKey(persistence.KeyConfState), Value: members}}})))
	d.stop()
	d.unmountA()
	must(t, d.repair())
	d.startRepaired() // with a new disk in its place
	d.spanning.wantWithout(t, 10, 30)
}

func TestARepairOfOtherDamageKeepsAnUnmountedDisk(t *testing.T) {
	tier.Medium(t)
	d := newStoppedDisks(t)
	d.unmountA()
	must(t, os.RemoveAll(d.main+"/badger"))
	before := d.tree()
	wantErrorWith(t, d.repair(), "--lost-disk "+d.a)
	wantErrorWith(t, d.repair(d.a, d.b), d.b+" is not an offline disk")
	if !maps.Equal(before, d.tree()) {
		t.Fatal("a refused repair has changed files")
	}
	must(t, d.repair(d.a))
	d.startRepaired()
	d.spanning.wantWithout(t, 10, 20)
}

func TestARepairOnSeveralDisksLosesOnlyWhatIsGone(t *testing.T) {
	tier.Long(t)
	garble := func(path string) error { return os.WriteFile(path, []byte("garbage"), 0o600) }
	flip := func(path string) error {
		b, err := os.ReadFile(path)
		b[10_000] ^= 1
		return errors.Join(err, os.WriteFile(path, b, 0o600))
	}
	const middle = "a/disk.segments/00000003-*"
	for name, c := range map[string]struct {
		files       string
		harm        func(path string) error
		first, next int // lost of the spanning log
	}{
		"deleted file":   {middle, os.Remove, 10, 20},
		"truncated file": {middle, func(path string) error { return os.Truncate(path, 110_000) }, 15, 20},
		"flipped bit":    {middle, flip, 10, 11},
		"lost Badger":    {files: "main/badger", harm: os.RemoveAll},
		"corrupt format": {files: "main/format", harm: garble},
		"corrupt marker": {files: "a/disk.id", harm: garble},
		"lost marker":    {files: "a/disk.id", harm: os.Remove},
		"corrupt list":   {files: "main/disks/list*", harm: garble},
		"lost list":      {files: "main/disks", harm: os.RemoveAll},
		"lost links":     {files: "main/segments/0000000[123]", harm: os.RemoveAll},
	} {
		t.Run(name, func(t *testing.T) {
			d := newStoppedDisks(t)
			files, _ := filepath.Glob(filepath.Join(d.main, "..", c.files))
			for _, file := range files {
				must(t, c.harm(file))
			}
			r := d.check(d.listed...)
			named := func(x persistence.Doubt) bool {
				return c.next == 0 || int(x.First) == c.first && int(x.Next) == c.next && strings.Contains(x.What, files[0])
			}
			if !slices.ContainsFunc(r.Doubts, named) {
				t.Errorf("the check says %v", r.Doubts)
			}
			must(t, d.repair())
			d.startRepaired()
			d.onA.wantWithout(t, 0, 0)
			d.onB.wantWithout(t, 0, 0)
			d.spanning.wantWithout(t, c.first, c.next)
			if at := d.onA.l.Location(); at.Dir != d.a || len(at.Bytes) != 1 {
				t.Errorf("the log has left its disk: %+v", at)
			}
		})
	}
}
