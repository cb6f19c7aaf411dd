package site

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/admin"
)

// rehearse restores into one node beside the running site, and is careless with that copy.
func (d *disasters) rehearse(end ending) {
	d.work()
	d.checkOutputs()
	d.awaitRestorePoint()
	before := d.outside()

	c := d.startRehearsal()
	n := c.all()[0]
	restored := d.restore(c, pick(d.rnd, []string{"--rehearse"}, nil)...)
	got := d.observe(c)
	if !restored.Rehearsal || got.fence.Kind != lineage.Rehearsal {
		d.must("a copy beside its original is a rehearsal", fmt.Errorf("its fence is %+v, and the report %+v", got.fence, restored))
	}
	r := reportOfRestore(restored)
	r.complete = true // the site has been idle since the point
	d.must("a rehearsal has the inventory", r.checkItems(got.items, d.known.items, d.known.items))
	d.must("a rehearsal has the records", r.checkLogs(got.logs, d.known.logs, nil))

	_, err := c.run(d.ctx, "restore", "--take-over-tier", "--yes")
	d.must("taking over is refused while the original lives", expectExit(err, exitRefused, "refused: the original is running"))
	ctx, cancel := d.deadline()
	defer cancel()
	d.must("a rehearsal takes writes", produce(ctx, c.Client(), &kgo.Record{Topic: "sales", Value: []byte("rehearsed")}, clickOf(2*firstSale)))
	c.must("topic", "delete", "archive", "--yes")
	backoff.Sleep(d.ctx, shortened(period.TierUpload)+writePause)
	tier, tierErr := n.api.Tier(ctx)
	status, err := n.api.Status(ctx)
	if err == nil && (tier.UploadedBytes > 0 || len(status.Agents) > 0) {
		err = fmt.Errorf("it has uploaded %d bytes, and runs %d agents", tier.UploadedBytes, len(status.Agents))
	}
	d.must("a rehearsal changes nothing", errors.Join(tierErr, err))
	end.take(n)
	c.Client().Close()

	d.must("a rehearsal changes nothing", sameSequence("the tier, the lakes and the hosts", d.outside(), before))
	d.checkRecords(report{complete: true})
	awaitHealthy(d.cluster)
}

// startRehearsal starts an empty node. The tier may be read-only.
func (d *disasters) startRehearsal() *cluster {
	c := d.newCopy(rehearsalMachines+d.rehearsals, 1)
	d.rehearsals++
	n, readOnly := c.all()[0], d.rnd.IntN(2) == 0
	d.note("  the rehearsal is in %s; read-only tier: %v", c.Dir, readOnly)
	if readOnly {
		n.enter = append(n.enter, "unshare", "--mount", "sh", "-c", `mount -o bind,ro "$0" "$0" && exec "$@"`, d.path("tier"))
	}
	c.start(d.current, n)
	return c
}

// newCopy prepares nodes with the site's flags, keys and admin.
func (d *disasters) newCopy(firstMachine, nodes int) *cluster {
	c := newCluster(d.journal, d.cluster.machines, firstMachine, nodes, false)
	c.together((*node).addDataDisks)
	c.Args = append(slices.Clone(d.cluster.Args), "--initial-users", d.cluster.secure("initial-users"))
	properties, err := os.ReadFile(c.secure("client.properties"))
	d.must("read the client's settings", err)
	harness.WriteFile(d.t, c.secure("client.properties"), string(bytes.ReplaceAll(properties, []byte(c.password), []byte(d.cluster.password))))
	c.password = d.cluster.password
	c.login = harness.AsInitialAdmin(d.t, c.secure())
	c.reconnect()
	return c
}

// outside describes what an idle site leaves alone: the lakes, the Iceberg tables, the hosts, and in the tier the
// clusters and the objects of the archive.
func (d *disasters) outside() (list []string) {
	ctx, cancel := d.deadline()
	defer cancel()
	archive, err := describe(ctx, d.cluster, "archive")
	d.must("describe the archive", err)
	for _, pattern := range []string{"tier/*", fmt.Sprintf("tier/*/*%x*/*/*.records", archive[0].topicID[:]), "lake/*/*.data"} {
		files, _ := filepath.Glob(d.path(pattern)) // the pattern is valid
		if len(files) == 0 {
			d.must("list the files", fmt.Errorf("none matches %s", pattern))
		}
		if filepath.Ext(pattern) == ".records" { // an idle site still merges
			files = offsetsInObjects(files)
		}
		list = append(list, files...)
	}
	for _, h := range d.hosts() {
		fleet, err := d.cluster.anyNode().api.Fleet(ctx, admin.FleetQuery{Name: h.name})
		d.must("describe a host", err)
		for _, found := range fleet.Hosts {
			list = append(list, fmt.Sprint(found.Name, " ", found.State, " ", found.Topologies))
		}
	}
	list = append(list, d.warehouse.describe()...)
	slices.Sort(list)
	return list
}
