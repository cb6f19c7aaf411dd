package site

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/backoff"
)

// disasters follows docs/operate/recover.md, in the test's goroutine, once the other workloads have
// ended. Each disaster begins and ends with a healthy site whose shop is closed.
type disasters struct {
	*site
	shop   *shop
	tokens *tokenJobs
	// known is the state at the last check. The shop has the writes since then.
	known state
	// changes counts the rounds of changes to the metadata.
	changes    int
	rehearsals int
	failedBack bool
	clone      *cluster // nil before the first
}

// ending is how a cluster goes down.
type ending string

const (
	clean  ending = "clean" // a clean stop, or a kill while the copy lacks nothing
	killed ending = "kill"  // under load
)

// A year is 26 minutes of compressed time, which outlasts the disasters.
const oneYear, oneYearInMinutes = "31536000000", "525600"

// surviveDisasters takes "all", or names with commas. A name may fix its ending, as in tier:kill.
func surviveDisasters(s *site, names string) {
	// The steps before have drawn as often as their timing allowed.
	s.rnd = rand.New(rand.NewPCG(harness.Seed(), 1))
	d := &disasters{site: s}
	possible := d.possible()
	list := strings.Split(names, ",")
	if names == "all" {
		list = slices.Sorted(maps.Keys(possible))
		s.rnd.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	}
	d.prepare()
	endings := deck[ending]{cards: []ending{clean, killed}}
	for _, entry := range list {
		name, text, fixed := strings.Cut(entry, ":")
		end := ending(text)
		if !fixed {
			end = endings.draw(s.rnd)
		}
		if possible[name] == nil || !slices.Contains(endings.cards, end) {
			s.t.Fatalf("no disaster %q; this seed has %v, with the endings %v", entry, slices.Sorted(maps.Keys(possible)), endings.cards)
		}
		s.note("disaster %s:%s", name, end)
		possible[name](end)
	}
	d.work()
	d.checkOutputs()
	s.must("every replica serves the same", (&replicaAudit{s}).compareAll())
	if s.standby != nil {
		d.awaitCopy(s.standby.cluster)
	}
}

// possible returns the disasters that the layout has a way back from.
func (d *disasters) possible() map[string]func(ending) {
	all := map[string]func(ending){"files": d.restoreFromFilesAlone, "snapshots": d.startOneSnapshot}
	if d.layout.tier {
		all = map[string]func(ending){"files": d.restoreFromFiles, "snapshots": d.startSnapshots, "tier": d.restoreFromTier, "rehearsal": d.rehearse}
		all["trim"] = d.undoTrim
		all["clone"] = d.startClone
	}
	if d.layout.standby {
		all["failover"] = d.failOverAndBack
	}
	return all
}

// prepare opens the shop, and takes the oldest backups.
func (d *disasters) prepare() {
	d.note("prepare for disasters")
	d.keepOffsets(d.cluster)
	var standbyAddresses []string
	if d.standby != nil {
		d.keepOffsets(d.standby.cluster)
		standbyAddresses = d.standby.cluster.addresses(fleetPort)
	}
	for _, h := range d.hosts() {
		h.process.Stop()
		d.must("give a host all addresses", h.start(d.current, standbyAddresses...))
	}
	awaitHealthy(d.cluster)
	d.cluster.must("topic", "alter", "table", "--config", "delete.retention.ms="+oneYear)
	d.must("create "+checksTopic, createTopic(d.ctx, d.cluster, checksTopic, probePartitions, forever))
	d.must("create "+growingTopic, createTopic(d.ctx, d.cluster, growingTopic, 1, forever))
	d.shop = newShop(d.site)
	d.tokens = tokensBeforeDisasters(d.site)
	leaveStreamsGroup(d.site)
	d.known = d.observe(d.cluster)
	d.work(d.backUp, d.takeSnapshots)
}

// keepOffsets restarts a cluster with long expiries: in compressed time, a recovery takes a week.
func (d *disasters) keepOffsets(c *cluster) {
	const configs = "offsets.retention.minutes=" + oneYearInMinutes + " transactional.id.expiration.ms=2147483647"
	if at := slices.Index(c.Args, "--broker-configs"); at >= 0 {
		c.Args[at+1] += " " + configs
	} else {
		c.Args = append(c.Args, "--broker-configs", configs)
	}
	c.together((*node).kill)
	c.start(d.current, c.all()...)
}

func (s *site) hosts() []*host {
	if s.fleet == nil {
		return nil
	}
	return s.fleet.hosts
}

// work runs the shop on the active cluster during some steps and a round of changes, and checks its records.
func (d *disasters) work(steps ...func()) {
	shift := d.shop.open(true)
	defer shift.abandon()
	d.checkGreen()
	for _, step := range steps {
		step()
	}
	d.changeMetadata()
	d.evolveTable()
	for _, r := range d.scans.write() {
		d.shop.acknowledged(d.shop.sending(writeOf(r)), r)
	}
	d.must("the application catches up", shift.finish())
	d.checkRecords(report{complete: true})
	d.must("every sale has an invoice", d.known.checkInvoices())
	checkDisks(d.active)
	d.note("  has worked")
}

// evolveTable writes two records of a new schema, so that the typed lake is ahead of each older backup.
func (d *disasters) evolveTable() {
	if d.typed == nil {
		return
	}
	d.must("evolve the schema", d.typed.evolve(nil))
	ctx, disconnect := context.WithCancel(d.ctx)
	defer disconnect()
	producer := d.active.connect(ctx)
	for range 2 {
		r := d.typed.write(producer)
		d.shop.acknowledged(d.shop.sending(writeOf(r)), r)
	}
}

// changeMetadata adds, alters and deletes items. It changes none twice.
func (d *disasters) changeMetadata() {
	c, user := d.active, fmt.Sprint("clerk-", d.changes+1)
	if d.changes > 0 {
		_, _ = c.run(d.ctx, "user", "delete", fmt.Sprint("clerk-", d.changes), "--yes") // a disaster may have taken it
	}
	d.changes++
	c.must("user", "create", user, "--generate")
	c.must("acl", "allow", user, "read", "--topic", "sales")
	c.must("kafka-configs", "--alter", "--user", "clerks", "--add-config", fmt.Sprint("producer_byte_rate=", mebibyte+d.changes))
	c.must("topic", "alter", "sales", "--config", fmt.Sprint("max.message.bytes=", mebibyte+d.changes))
	d.growTopic()
	d.must("deploy the lake of sales", d.shop.lake.deploy(nil))
	if d.typed != nil {
		subject := fmt.Sprint("Form", d.changes)
		d.must("register a schema", eventually(d.ctx, func(ctx context.Context) error {
			_, _, err := d.typed.register(ctx, subject, avroSchema(subject, 0))
			return err
		}))
	}
	if d.fleet != nil {
		c.must("fleet", "token", "create", "--ttl", "0")
		d.must("deploy to the hosts", d.fleet.rollOut("--no-wait"))
		d.must("the hosts follow a deployment", eventually(d.ctx, d.fleet.runNewest))
	}
}

// killUnderLoad kills all nodes soon after a round of changes, and returns the inventory with those.
// cutOff comes before them.
func (d *disasters) killUnderLoad(cutOff func()) items {
	shift := d.shop.open(false)
	defer shift.abandon()
	backoff.Sleep(d.ctx, time.Duration(d.rnd.IntN(2000))*time.Millisecond)
	cutOff()
	d.changeMetadata()
	last := d.readInventory(d.cluster)
	backoff.Sleep(d.ctx, time.Duration(d.rnd.IntN(2000))*time.Millisecond)
	d.note("  kill all nodes")
	d.cluster.together((*node).kill)
	return last
}

// checkRecovery holds the active cluster against what the report says. last is the original's last inventory.
func (d *disasters) checkRecovery(r report, last items) {
	d.note("  recovered %v", r)
	if !r.complete && r.point.Before(d.known.at) {
		d.must("the report", fmt.Errorf("its point is before %s, which the copy was said to have", d.known.at.Format(time.StampMilli)))
	}
	d.active.reconnect()
	got := d.readInventory(d.active)
	d.must("the inventory is the original's", r.checkItems(got, d.known.items, last))
	d.must("a recovery begins a generation", got.succeeds(last))
	d.must("no delegation token outlasts a possible loss", eventually(d.ctx, func(ctx context.Context) error {
		return d.tokens.checkRecovered(ctx, d.active, got.lineage)
	}))
	d.shop.allowRepeats(r)
	d.checkRecords(r)
	d.must("no record and no group is in an offset gap", eventually(d.ctx, d.checkGaps))
	d.note("  the topics are right")
	d.checkOutputs()
	if d.fleet != nil {
		d.must("no host goes back to an older topology", eventually(d.ctx, d.fleet.runNewest))
	}
	d.note("  the lakes and the hosts are right")
}

// checkRecords compares the active cluster's topics with the known ones and the writes since. They are then the known ones.
func (d *disasters) checkRecords(r report) {
	d.must("the hosts deliver", d.shop.flushHosts())
	got := d.observe(d.active)
	d.must("no record is lost or repeated", r.checkLogs(got.logs, d.known.logs, d.shop.takeWrites()))
	d.known = got
}
