package site

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/period"
)

// layout is what a seed decides before the run.
type layout struct {
	nodes int
	// upgraded: the site begins on the last release.
	upgraded bool
	// The parts that a seed may switch off.
	encryption, directConnections, tier, schemas, hosts, standby bool
}

func drawLayout(rnd *rand.Rand) layout {
	everything := rnd.IntN(3) > 0
	on := func() bool { return rnd.IntN(2) == 0 || everything }
	return layout{
		nodes: pick(rnd, 3, 3, 4, 5), upgraded: rnd.IntN(3) == 0,
		encryption: on(), directConnections: on(), tier: on(), schemas: on(), hosts: on(), standby: on(),
	}
}

func pick[T any](rnd *rand.Rand, choices ...T) T { return choices[rnd.IntN(len(choices))] }

// site is what the workloads, the operator and the checks share.
type site struct {
	*journal
	layout  layout
	cluster *cluster
	// active takes deployments and schemas: cluster, but the standby after a failover.
	active *cluster
	// These are nil if the seed has switched them off.
	fleet   *fleet
	typed   *typed
	index   *index
	standby *standby
	scans   *scans // nil until the nodes have data disks

	warehouse *warehouse // nil in a short run without it

	ids identities
	rnd *rand.Rand // only for the test's goroutine; see fork
	// initial is the binary that the site begins on, and current the one under test.
	initial, current string
	// suspect is the node whose links have a fault now, if any.
	suspect atomic.Pointer[node]
	// writers end before readers, which then catch up.
	writers, readers *loops
	// watchers go on until the run ends.
	watchers *loops
	// logDirs have the logs of all processes. Only the test's goroutine uses it.
	logDirs []string
}

// workload is one use of the site. Each field but the name may be empty.
type workload struct {
	name   string
	probes []*probe
	// changes are what the operator does to it at any time, also during faults.
	changes []change
	// routines are changes with a pace of their own.
	routines []routine
	// upgrade moves its own processes to the current binary.
	upgrade func()
	// drain waits until it has consumed what the stopped writers have left.
	drain func(context.Context) error
	// verify checks that every acknowledged record is where it should be.
	verify func(context.Context) error
}

// fork returns random choices for another goroutine.
func (s *site) fork() *rand.Rand { return rand.New(rand.NewPCG(s.rnd.Uint64(), 0)) }

// A site works for as long as SLUICE_SITE says, and keeps every promise.
func TestSite(t *testing.T) {
	if os.Getenv("SLUICE_SITE") == "" {
		t.Skip("skipped: it takes minutes and needs root; .ci/site runs it")
	}
	span, err := time.ParseDuration(os.Getenv("SLUICE_SITE"))
	if err != nil || span < spanMin {
		t.Fatalf("SLUICE_SITE is %q; want a duration of at least %v, in which every period can pass", os.Getenv("SLUICE_SITE"), spanMin)
	}
	s := newSite(t)
	defer s.end(fmt.Sprint("-t ", span))

	s.start()
	keys := manageKeys(s)
	release := s.writers.hold()
	pipelines := startPipelines(s, allWorkloads)
	idleAtFirst := idleCPU(s.cluster)
	release()
	workloads := slices.Concat(startClients(s, allWorkloads), pipelines, []workload{keys.workload()})
	services := watchServices(s, workloads)
	defer services.stop()
	audits := startAudits(s)
	defer audits.stop()

	o := newOperator(s, services, keys)
	if s.layout.upgraded {
		o.upgrade(workloads)
	}
	workloads = append(workloads, startScans(s))
	usage := watchUsage(s, o.veteran)
	defer usage.stop()
	o.work(workloads, func(f *faults) {
		o.takeSteps(span, o.operate, o.operate, o.operate, f.ofProcesses, f.ofProcesses, f.ofNetwork, f.ofNetwork, f.longAbsence)
		o.provokePeriods(f)
	})

	s.note("steady load")
	services.expectSteady()
	s.must("resources level off", usage.verdict())
	services.stop()
	drain(s, workloads)
	s.must("idle CPU levels off", compareIdleCPU(s, idleAtFirst, idleCPU(s.cluster)))

	verify(o, workloads)
	s.must("every period has passed", checkPeriods(s))
	audits.stop()
	surviveDisasters(s, cmp.Or(os.Getenv("SLUICE_DISASTERS"), "all"))
	s.notePassed()
}

// shortSpan is how long the operator works in a short run.
const shortSpan = 45 * time.Second

// A young site runs the workloads that SLUICE_WORKLOADS names. That short run is too short for periods and leaks.
func TestWorkloads(t *testing.T) {
	names := os.Getenv("SLUICE_WORKLOADS")
	if names == "" {
		t.Skip("skipped: TestSite includes it; .ci/site -w all runs it alone")
	}
	chosen, err := selectWorkloads(names)
	harness.Must(t, err)
	s := newSite(t, chosen.fit)
	defer s.end("-w " + names)

	s.start()
	keys := manageKeys(s)
	pipelines := startPipelines(s, chosen)
	workloads := slices.Concat(startClients(s, chosen), pipelines, []workload{keys.workload()})
	services := watchServices(s, workloads)
	defer services.stop()
	defer startAudits(s).stop()

	o := newOperator(s, services, keys)
	if s.layout.upgraded {
		o.upgrade(workloads)
	}
	workloads = append(workloads, startScans(s))
	o.work(workloads, func(f *faults) { o.takeSteps(shortSpan, o.operate, f.ofProcesses, f.ofNetwork) })
	s.must("every workload goes on", services.await(patience, false))
	s.backUp()
	services.stop()
	drain(s, workloads)
	verify(o, workloads)
	s.notePassed()
}

// A young site recovers from the disasters that SLUICE_DISASTERS names. That short run is the quick way to debug them.
func TestDisasters(t *testing.T) {
	names := os.Getenv("SLUICE_DISASTERS")
	if names == "" {
		t.Skip("skipped: TestSite includes it; .ci/site -d all runs it alone")
	}
	s := newSite(t, func(l *layout) { l.upgraded = false })
	defer s.end("-d " + names)
	s.start()
	startScans(s)
	drain(s, startPipelines(s, selection{"relay", "iceberg"}))
	surviveDisasters(s, names)
	s.notePassed()
}

func (s *site) start() {
	s.startNew(s.cluster)
	createTopics(s)
}

// startNew starts a cluster for the first time.
func (s *site) startNew(c *cluster) {
	if !s.layout.upgraded {
		c.together((*node).addDataDisks)
	}
	c.start(s.initial, c.all()...)
	awaitHealthy(c)
}

// end stops all loops. After a failure it says how to repeat the run, with these flags of .ci/site.
func (s *site) end(flags string) {
	s.stop()
	s.watchers.stop()
	s.writers.stop()
	s.readers.stop()
	if s.t.Failed() {
		s.t.Logf("seed %d, %+v. The last steps:\n%s\nreplay: .ci/site %s %[1]d", harness.Seed(), s.layout, s.history(historyShown), flags)
	}
}

func newSite(t *testing.T, overrides ...func(*layout)) *site {
	t.Cleanup(func() {
		if t.Skipped() { // also by the harness
			t.Error("the site test was asked for, and cannot run here")
		}
	})
	for _, tool := range []string{"nft", "kcat"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Fatalf("no %s; .ci/tools installs it", tool)
		}
	}
	machines := harness.NewMachines(t)
	s := &site{rnd: rand.New(rand.NewPCG(harness.Seed(), 0)), current: compressedBinary(t)}
	s.layout = drawLayout(s.rnd)
	for _, override := range overrides {
		override(&s.layout)
	}
	s.initial = s.current
	if s.layout.upgraded {
		s.initial = harness.LastRelease(t).Binary(t)
	}
	s.journal = newJournal(t)
	s.writers, s.readers, s.watchers = newLoops(s.ctx), newLoops(s.ctx), newLoops(s.ctx)
	c := newCluster(s.journal, machines, 0, s.layout.nodes, s.layout.encryption)
	s.cluster, s.active, s.logDirs = c, c, []string{c.Dir}
	s.note("seed %d in %s: %+v", harness.Seed(), c.Dir, s.layout)

	c.Args = append(c.Args, "--broker-configs", brokerConfigs+" "+trustIssuer(s)+" "+enableTokens(s), "--sasl-mechanisms", "SCRAM-SHA-512,OAUTHBEARER",
		"--offsets-topic-num-partitions", fmt.Sprint(coordinators), "--transaction-state-log-num-partitions", fmt.Sprint(coordinators))
	if !s.layout.directConnections {
		c.Args = append(c.Args, "--cluster-direct", "off")
	}
	if s.layout.tier {
		harness.Must(t, os.Mkdir(s.path("tier"), 0o700))
		c.Args = append(c.Args, "--tier", "file://"+s.path("tier"), "--tier-backup")
	}
	if s.layout.tier && s.layout.upgraded {
		// The release's time is not compressed, and without the flag the cluster would keep its whole day.
		c.Args = append(c.Args, "--tier-backup-grace", period.BackupGrace.Default.String())
	}
	return s
}

// path names a file in the run's directory.
func (s *site) path(parts ...string) string {
	return filepath.Join(s.cluster.Dir, filepath.Join(parts...))
}

// startAudits starts the checks that go on during the faults.
func startAudits(s *site) *loops {
	l := newLoops(s.watchers.ctx)
	l.every(2*time.Second, (&replicaAudit{s}).compareNext)
	l.every(samplePause, func(int) { s.check("shared segments are bounded", checkSharedBound(l.ctx, s.cluster)) })
	return l
}

// drain ends the load.
func drain(s *site, workloads []workload) {
	s.note("the writers stop")
	s.writers.stop()
	for _, w := range workloads {
		if w.drain != nil {
			s.must(w.name+" catches up", w.drain(s.ctx))
		}
	}
	s.readers.stop()
}

// verify checks what a drained site has on its disks.
func verify(o *operator, workloads []workload) {
	awaitSharedEmpty(o.cluster)
	checkDisks(o.cluster)
	o.restartAll()
	o.must("every replica serves the same", (&replicaAudit{o.site}).compareAll())
	for _, w := range workloads {
		if w.verify != nil {
			o.must(w.name, w.verify(o.ctx))
		}
	}
}
