package site

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/runtime/admin"
)

// dataDisks are directories on the volume of the main disk.
func (n *node) dataDisks() []string { return []string{n.Data + ".disk1", n.Data + ".disk2"} }

// disks begin with the main disk.
func (n *node) disks() []string { return append([]string{n.Data}, n.dataDisks()...) }

func (n *node) diskFlags() (flags []string) {
	for _, dir := range n.dataDisks() {
		flags = append(flags, "--disk", dir)
	}
	return flags
}

// addDataDisks takes effect at the next start. The last release cannot have any.
func (n *node) addDataDisks() { n.Args = append(n.Args, n.diskFlags()...) }

func (n *node) emptyDisks() (err error) {
	for _, dir := range n.disks() {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// diskSteps follows docs/operate/disks.md, in the test's goroutine.
type diskSteps struct {
	*operator
	// choices are apart from the site's, so that these steps do not change a seed's other ones.
	choices *rand.Rand
}

func newDiskSteps(o *operator) *diskSteps {
	return &diskSteps{operator: o, choices: rand.New(rand.NewPCG(harness.Seed(), 2))}
}

func (d *diskSteps) takeAll() {
	d.drainDisk()
	d.mountDiskAgain()
	d.loseDisk()
	d.settle()
	d.note("balance")
	d.cluster.must("cluster", "balance", "--wait", "80s")
	d.settle()
}

func (d *diskSteps) drainDisk() {
	n, dir := d.loadDisk()
	d.note("drain the disk %s", dir)
	d.cluster.must("disk", "drain", dir, "--node", n.Name())
	d.scans.write()
	d.must("a drained disk is empty", eventually(d.ctx, func(context.Context) error {
		return sameSequence("its segments", segmentsIn(dir), nil)
	}))
	d.cluster.must("disk", "drain", dir, "--node", n.Name(), "--undo")
}

// mountDiskAgain takes a data disk from a running node for a moment. Some replicas are refilled
// meanwhile, and the others come back with it.
func (d *diskSteps) mountDiskAgain() {
	n, dir := d.loadDisk(d.veteran)
	d.note("unmount the disk %s, and mount it again", dir)
	d.must("unmount a disk", os.Rename(dir, dir+".unmounted"))
	d.awaitDisk("an unmounted disk is offline", n, dir, func(disk admin.Disk) bool { return disk.State == "offline" })
	d.scans.write()
	d.must("mount a disk", os.Rename(dir+".unmounted", dir))
	d.awaitDisk("a disk comes back by itself", n, dir, func(disk admin.Disk) bool { return disk.State == "ok" })
	awaitHealthy(d.cluster)
}

// loseDisk takes a data disk from a running node, and then gives it an empty one.
func (d *diskSteps) loseDisk() {
	n, dir := d.loadDisk(d.veteran)
	d.note("lose the disk %s", dir)
	d.must("unmount a disk", errors.Join(os.Rename(dir, dir+".lost"), os.Mkdir(dir, 0o700), os.RemoveAll(dir+".lost")))
	d.scans.write()
	d.must("health names a lost disk", eventually(d.ctx, func(ctx context.Context) error {
		if err := d.veteran.healthy(ctx); !strings.Contains(fmt.Sprint(err), dir) {
			return fmt.Errorf("its error is %v", err)
		}
		return nil
	}))
	d.must("a lost disk stops no service", d.services.await(failoverMax, true))
	d.awaitDisk("replicas leave a lost disk", n, dir, func(disk admin.Disk) bool { return disk.State == "offline" && disk.Replicas == 0 })
	d.cluster.must("disk", "remove", dir, "--node", n.Name())
	awaitHealthy(d.cluster)

	d.note("restart %s with a new disk", n.Name())
	n.stop()
	d.cluster.start(d.current, n)
	d.awaitDisk("a new disk is taken into use", n, dir, func(disk admin.Disk) bool { return disk.State == "ok" })
}

// loadDisk chooses a data disk, and moves replicas to it as kafka-reassign-partitions does: one that
// surely has segments, and those of a busy topic.
func (d *diskSteps) loadDisk(except ...*node) (n *node, dir string) {
	ctx, cancel := d.deadline()
	defer cancel()
	scans, scansErr := describe(ctx, d.cluster, "scans")
	busy, busyErr := describe(ctx, d.cluster, pick(d.choices, "probe", "orders", "table", "archive", "bulk"))
	d.must("list the replicas", errors.Join(scansErr, busyErr))
	chosen := pick(d.choices, scans...)
	n = pick(d.choices, slices.DeleteFunc(d.cluster.all(except...), func(n *node) bool { return !n.has(chosen) })...)
	dir = pick(d.choices, n.dataDisks()...)

	var replicas kadm.TopicsSet
	for _, p := range append(busy, chosen) {
		if n.has(p) {
			replicas.Add(p.Topic, p.Partition)
		}
	}
	d.note("move %v to the disk %s", replicas.Sorted(), dir)
	answers, err := d.cluster.Admin().AlterBrokerReplicaLogDirs(ctx, int32(n.Number), kadm.AlterReplicaLogDirsReq{dir: replicas})
	answers.Each(func(answer kadm.AlterReplicaLogDirsResponse) { err = errors.Join(err, answer.Err) })
	d.must("move replicas between disks", err)
	d.must("replicas arrive on their disk", eventually(ctx, func(ctx context.Context) error {
		dirs, err := d.cluster.Admin().DescribeBrokerLogDirs(ctx, int32(n.Number), replicas)
		replicas.Each(func(topic string, partition int32) {
			if found, ok := dirs.Lookup(dir, topic, partition); !ok || found.IsFuture {
				err = errors.Join(err, fmt.Errorf("%s/%d is not there", topic, partition))
			}
		})
		if err == nil && len(segmentsIn(dir)) == 0 {
			return errors.New("it has no segment")
		}
		return err
	}))
	return n, dir
}

func (n *node) has(p partition) bool { return slices.Contains(p.Replicas, int32(n.Number)) }

func (d *diskSteps) awaitDisk(what string, n *node, dir string, done func(admin.Disk) bool) {
	d.must(what, eventually(d.ctx, func(ctx context.Context) error {
		list, err := n.api.Disks(ctx)
		if err == nil && !slices.ContainsFunc(list.Disks, func(disk admin.Disk) bool { return disk.Dir == dir && done(disk) }) {
			return fmt.Errorf("the disks are %+v", list)
		}
		return err
	}))
}
