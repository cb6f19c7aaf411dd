package site

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/period"
)

// startClone starts snapshots of all disks beside the running site, and follows the advice of their fence.
func (d *disasters) startClone(end ending) {
	d.work(func() { d.perhaps(d.takeSnapshots) })
	d.checkOutputs()
	d.awaitRestorePoint()
	d.perhaps(d.takeSnapshots) // only heartbeats tell these from the site
	before := d.outside()

	c := d.cloneDisks()
	d.note("  start a clone in %s", c.Dir)
	begin(d.current, c.all()...)
	awaitNodes(c)
	d.must("a clone fences itself", awaitFence(c, lineage.Superseded))
	_, err := c.run(d.ctx, "restore", "--take-over-tier", "--accept-loss", "--yes")
	d.must("taking over is refused while the original lives", expectExit(err, exitRefused, "is running"))
	d.restore(c, "--rehearse")
	d.must("a clone becomes a rehearsal", awaitFence(c, lineage.Rehearsal))
	c.must("topic", "delete", "archive", "--yes")
	backoff.Sleep(d.ctx, shortened(period.TierUpload)+writePause)
	c.together(end.take)

	d.must("a clone changes nothing", sameSequence("the tier, the lakes and the hosts", d.outside(), before))
	r := report{complete: true}
	d.must("the inventory is unchanged", r.checkItems(d.readInventory(d.cluster), d.known.items, d.known.items))
	d.checkRecords(r)
	d.awaitRestorePoint()
	awaitHealthy(d.cluster)
}

// cloneDisks returns a stopped cluster on other machines, with the site's node names and snapshots.
func (d *disasters) cloneDisks() *cluster {
	originals := d.cluster.all()
	if d.clone == nil {
		d.clone = d.newCopy(cloneMachines, originals[len(originals)-1].Number)
	}
	for _, n := range d.clone.all() {
		at := slices.IndexFunc(originals, func(o *node) bool { return o.Number == n.Number })
		if at < 0 { // the operator has removed it
			d.clone.forget(n)
			continue
		}
		d.must("clone the disks", d.copyVolumes(originals[at].snapshots(), n.disks()))
	}
	return d.clone
}

// awaitFence waits until each node has a fence of that kind, and runs no agent.
func awaitFence(c *cluster, kind lineage.FenceKind) error {
	return eventually(c.journal.ctx, func(ctx context.Context) error {
		for _, n := range c.all() {
			inventory, err := n.api.Inventory(ctx)
			if err != nil {
				return err
			}
			status, err := n.api.Status(ctx)
			if err != nil {
				return err
			}
			if inventory.Fence.Kind != kind || len(status.Agents) > 0 {
				return fmt.Errorf("%s has the fence %+v, and runs %d agents", n.Name(), inventory.Fence, len(status.Agents))
			}
		}
		return nil
	})
}
