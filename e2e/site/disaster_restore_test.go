package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/runtime/admin"
)

func (d *disasters) restoreFromTier(end ending) {
	fill := func(*node) error { return nil }
	if end == killed {
		fill = d.keepStaleStops()
	}
	restored := d.replaceDisks(end, fill)
	d.must("the offset gaps", checkGapSizes(restored, end))
}

func (d *disasters) restoreFromFiles(end ending) {
	d.perhaps(d.backUp)
	d.replaceDisks(end, d.restoreFile)
}

func (d *disasters) startSnapshots(end ending) {
	d.perhaps(d.takeSnapshots)
	d.replaceDisks(end, func(n *node) error { return d.copyVolumes(n.snapshots(), n.disks()) })
}

// perhaps renews copies, which otherwise may be generations old.
func (d *disasters) perhaps(renew func()) {
	if d.rnd.IntN(2) == 0 {
		renew()
	}
}

// replaceDisks loses all disks, has fill put something old on the new ones, and restores from the tier.
func (d *disasters) replaceDisks(end ending, fill func(*node) error) admin.TierRestored {
	return d.replaceDisksAfter(end, fill, func() { d.work(d.recreateTopic) })
}

func (d *disasters) replaceDisksAfter(end ending, fill func(*node) error, work func()) admin.TierRestored {
	c := d.cluster
	if end == killed && d.standby != nil { // with a standby that is ahead of the tier, one would fail over
		d.awaitCopy(d.standby.cluster)
		d.standby.cluster.must("link", "pause", "main")
	}
	work()
	last := d.known.items
	if end == killed {
		d.awaitRestorePoint()
		last = d.killUnderLoad(func() {})
	} else {
		d.note("  stop all nodes")
		c.together((*node).stop)
	}
	d.beginOnNewDisks(fill)
	restored := d.restore(c)
	if restored.Rehearsal || restored.Complete != (end == clean) {
		d.must("the report", fmt.Errorf("after the ending %q it is %+v", end, restored))
	}
	awaitReady(c.all()...)
	d.checkRecovery(reportOfRestore(restored), last)
	if d.rnd.IntN(2) == 0 {
		d.note("  take the tier over")
		_, err := c.insist("restore", "--take-over-tier", "--yes")
		d.must("take the tier over", err)
	}
	if end == killed && d.standby != nil {
		d.standby.cluster.must("link", "resume", "main")
	}
	awaitHealthy(c)
	return restored
}

// recreateTopic leaves older copies with a namesake of a topic.
func (d *disasters) recreateTopic() {
	maps.DeleteFunc(d.known.logs, func(id logID, _ partitionLog) bool { return id.topic == "scratch" })
	d.must("recreate a topic", recreateScratch(d.site, d.rnd, fmt.Sprint("round ", d.changes)))
}

// restoreFromFilesAlone has nothing newer than the backups, so the site is idle from then on.
func (d *disasters) restoreFromFilesAlone(end ending) {
	d.work()
	d.checkOutputs()
	d.backUp()
	d.cluster.together(end.take)
	d.beginOnNewDisks(d.restoreFile)
	awaitReady(d.cluster.all()...)
	awaitHealthy(d.cluster)
	d.checkRecovery(report{complete: true}, d.known.items)
}

// startOneSnapshot has a node catch up with the others. Without a tier, only they know that it is old.
func (d *disasters) startOneSnapshot(end ending) {
	d.perhaps(d.takeSnapshots)
	d.work()
	n := pick(d.rnd, d.cluster.all()...)
	end.take(n)
	d.must("go back to a snapshot", d.copyVolumes(n.snapshots(), n.disks()))
	d.cluster.start(d.current, n)
	awaitHealthy(d.cluster)
	r := report{complete: true}
	d.must("the inventory is unchanged", r.checkItems(d.readInventory(d.cluster), d.known.items, d.known.items))
	d.checkRecords(r)
}

// take takes a node down.
func (e ending) take(n *node) {
	if e == killed {
		n.kill()
	} else {
		n.stop()
	}
}

// beginOnNewDisks does not wait: a fenced node need not be ready.
func (d *disasters) beginOnNewDisks(fill func(*node) error) {
	d.shop.logLines(true) // the hosts' applications go on
	var names []string
	for _, n := range d.cluster.all() {
		names = append(names, n.Name())
	}
	d.note("  replace the disks")
	d.cluster.together(func(n *node) {
		d.check("empty the disks", n.emptyDisks())
		d.check("fill a new disk", fill(n))
		n.Args = append(n.Args, "--bootstrap", strings.Join(names, ","), "--bootstrap-expect", fmt.Sprint(len(names))) // the bootstrap voters may have been removed
	})
	d.note("  start on new disks")
	begin(d.current, d.cluster.all()...)
}

// awaitNodes waits until all nodes have met, also in a fenced cluster.
func awaitNodes(c *cluster) {
	c.journal.must("the nodes form a cluster", eventually(c.journal.ctx, func(ctx context.Context) error {
		for _, n := range c.all() {
			status, err := n.api.Cluster(ctx)
			if err != nil {
				return err
			}
			for _, other := range c.all() {
				if found, _ := status.Named(other.Name()); found.State != "alive" || status.Controller < 0 {
					return fmt.Errorf("%s says: %v", n.Name(), status.Problems())
				}
			}
		}
		return nil
	}))
}

func (d *disasters) restore(c *cluster, flags ...string) (restored admin.TierRestored) {
	awaitNodes(c)
	d.note("  restore from the tier %v", flags)
	command := append([]string{"restore", "--from-tier", "-o", "json"}, flags...)
	out, err := c.run(d.ctx, command...)
	if decodeErr := json.Unmarshal([]byte(out), &restored); decodeErr != nil {
		d.must("restore from the tier", errors.Join(err, decodeErr))
	}
	// The store is intact, so all that may be lost is what was not uploaded.
	behind, damaged := false, len(restored.Lost) > 0
	var incomplete []string
	for _, p := range restored.Partitions {
		if p.NotUploaded > 0 || p.Problem != "" {
			incomplete = append(incomplete, fmt.Sprintf("%+v", p))
		}
		behind = behind || p.NotUploaded > 0
		damaged = damaged || p.Problem != ""
	}
	if behind && !restored.Rehearsal { // its original runs, so an agent's checkpoint may be on its way
		err = expectExit(err, exitFailed, "")
	}
	if damaged || err != nil {
		d.must("the report, and its exit code", fmt.Errorf("lost %q, and of partitions %q: %v", restored.Lost, incomplete, err))
	}
	return restored
}

func reportOfRestore(restored admin.TierRestored) report {
	r := report{point: restored.Point, complete: restored.Complete, ends: map[logID]int64{}}
	for _, p := range restored.Partitions {
		r.ends[logID{p.Topic, p.Partition}] = p.End
	}
	return r
}

// awaitRestorePoint waits until the tier is said to have the known state.
func (d *disasters) awaitRestorePoint() { d.awaitRestorePointAfter(d.known.at) }

func (s *site) awaitRestorePointAfter(at time.Time) {
	s.must("a restore point", eventually(s.ctx, func(ctx context.Context) (behind error) {
		for _, n := range s.cluster.all() {
			status, err := n.api.Tier(ctx)
			if status.RestorePoint.After(at) && status.RestorePointLacks == "" {
				return nil
			}
			behind = errors.Join(behind, err, fmt.Errorf("%s says %+v", n.Name(), status))
		}
		return behind
	}))
}

func (d *disasters) restoreFile(n *node) error {
	command := append([]string{"restore", n.BackupFile(), n.Data}, n.diskFlags()...)
	if d.layout.encryption {
		command = append(command, "--encryption-key-file", d.cluster.keyFile)
	}
	_, err := d.cluster.run(d.ctx, command...)
	return err
}

func (n *node) snapshots() (dirs []string) {
	for _, dir := range n.disks() {
		dirs = append(dirs, dir+".snapshot")
	}
	return dirs
}

// takeSnapshots copies all disks as they are at one moment.
func (d *disasters) takeSnapshots() {
	d.note("  take snapshots of the disks")
	for _, n := range d.cluster.all() {
		harness.Halt(n.Is())
	}
	backoff.Sleep(d.ctx, 100*time.Millisecond) // for system calls that are under way
	d.cluster.together(func(n *node) { d.check("take a snapshot", d.copyVolumes(n.disks(), n.snapshots())) })
	for _, n := range d.cluster.all() {
		n.Resume()
	}
	awaitHealthy(d.cluster)
}

// copyVolumes replaces a node's disks as snapshots of block devices would: the file by which a
// node recognizes a copy keeps its identity.
func (d *disasters) copyVolumes(from, to []string) error {
	ctx, cancel := d.deadline()
	defer cancel()
	for i := range from {
		if err := os.RemoveAll(to[i]); err != nil {
			return err
		}
		if out, err := exec.CommandContext(ctx, "cp", "-a", from[i], to[i]).CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
	}
	owner := filepath.Join(to[0], "node")
	return errors.Join(os.Remove(owner), os.Link(filepath.Join(from[0], "node"), owner))
}
