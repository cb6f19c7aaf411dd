package site

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

// failOverAndBack loses the site for a while, with its disks intact.
func (d *disasters) failOverAndBack(end ending) {
	primary, standby := d.cluster, d.standby.cluster
	d.work()
	d.awaitCopy(standby)
	d.rehearseFailover(end)
	last := d.known.items
	if end == killed {
		last = d.killUnderLoad(pick(d.rnd, func() {}, d.cutOffStandby))
		primary.machines.Accept(d.standby.node.machine)
	} else {
		primary.together((*node).kill)
	}
	writes := slices.Clone(d.shop.writes)
	d.shop.logLines(true)

	d.note("  fail over")
	var result linkapi.LinkResult
	standby.mustDecode(&result, "link", "failover", "main")
	r := report{point: result.Point, complete: end == clean, linked: true, redeployed: d.failedBack, ends: map[logID]int64{}}
	for _, p := range result.Partitions {
		r.ends[logID{p.Topic, p.Partition}] = p.End
	}
	d.active = standby
	d.checkRecovery(r, last)
	copied := d.known.digests
	var notes []string
	d.work(d.changeMetadata, func() { notes = d.returnAsStandby() })
	for name, digest := range last.digests {
		named := func(note string) bool { return strings.EqualFold(note, name+" is only here, and stays") }
		if copied[name] == "" && slices.ContainsFunc(notes, named) {
			d.known.digests[name] = digest
		}
	}

	d.note("  fail back")
	d.promote()
	standby.must("link", "reverse", "main")
	awaitReady(primary.all()...)
	d.active = primary
	d.failedBack = true
	d.checkRecovery(report{complete: true, linked: true, redeployed: true}, d.known.items)
	d.must("what the standby never got is saved", d.known.checkSaved(writes))
	for name, digest := range last.digests {
		if tierConfigs.MatchString(name) && d.known.digests[name] != digest {
			d.must("tiered topics stay tiered", fmt.Errorf("%s has changed", name))
		}
	}
	awaitHealthy(primary)
	awaitHealthy(standby)
}

// cutOffStandby makes sure that it lags.
func (d *disasters) cutOffStandby() {
	d.note("  cut the standby off")
	for _, n := range d.cluster.all() {
		d.cluster.machines.Drop(n.machine, d.standby.node.machine, 0)
	}
}

// returnAsStandby starts the old primary, which hosts and the lakes are within reach of. It returns
// what link reverse has noted.
func (d *disasters) returnAsStandby() (notes []string) {
	primary, standby := d.cluster, d.standby.cluster
	d.note("  the old primary returns")
	begin(d.current, primary.all()...)
	awaitNodes(primary)
	d.must("an old primary learns of its successor", eventually(d.ctx, func(context.Context) error {
		if !d.readInventory(primary).fence.RefusesWrites() {
			return errors.New("it is not fenced")
		}
		return nil
	}))
	d.must("an old primary takes no writes", refusesWrites(primary))
	d.note("  reverse the link")
	var result linkapi.LinkResult
	primary.mustDecode(&result, "link", "reverse", "main", "--exclude", "scratch", "--skip-gaps",
		"--from", strings.Join(standby.addresses(kafkaPort), ","), "--from-config", standby.secure("client.properties"))
	return result.Notes
}

// refusesWrites wants the error of a fenced cluster.
func refusesWrites(c *cluster) error {
	ctx, cancel := c.journal.deadline()
	defer cancel()
	err := produce(ctx, c.connect(ctx), &kgo.Record{Topic: "sales", Value: []byte("stray")})
	if !errors.Is(err, kerr.PolicyViolation) {
		return fmt.Errorf("want %s, got the error: %v", kerr.PolicyViolation.Message, err)
	}
	return nil
}

// promote undeploys the standby's topologies once it is asked to.
func (d *disasters) promote() {
	d.awaitCopy(d.cluster)
	_, asked := d.cluster.run(d.ctx, "link", "promote", "main", "--timeout", "0")
	if !strings.Contains(fmt.Sprint(asked), "undeploy") {
		d.must("a promotion waits for the source's topologies", fmt.Errorf("its error is %v", asked))
	}
	for _, name := range d.known.topologies() {
		d.standby.cluster.must("undeploy", name)
	}
	d.cluster.must("link", "promote", "main")
}

// awaitCopy waits until a standby is said to have the known state.
func (d *disasters) awaitCopy(standby *cluster) {
	d.must("the standby catches up", eventually(d.ctx, func(ctx context.Context) error {
		link, err := standby.anyNode().api.Link(ctx, "main")
		if err == nil && (link.Lag != 0 || len(link.Problems) > 0 || !link.Point.After(d.known.at)) {
			return fmt.Errorf("the link is %+v", link)
		}
		return err
	}))
}
