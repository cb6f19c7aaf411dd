package cluster

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const catalogueSyncCalls = "fsync,fdatasync,msync"

// catalogueVolumes puts each node of a prepared cluster on a volume whose power can be cut.
func catalogueVolumes(c *harness.Cluster) map[*harness.Member]*harness.Volume {
	c.T.Helper()
	volumes := map[*harness.Member]*harness.Volume{}
	for _, m := range c.Nodes[1:] {
		volumes[m] = harness.NewVolume(c.T)
		m.Data = filepath.Join(volumes[m].Dir, "data")
	}
	return volumes
}

// cataloguePowerCut ends the nodes together and drops all that they had not synced.
func cataloguePowerCut(volumes map[*harness.Member]*harness.Volume, nodes ...*harness.Member) {
	for _, m := range nodes {
		harness.Halt(m.Is())
	}
	for _, m := range nodes {
		volumes[m].Pull()
	}
	for _, m := range nodes {
		m.Kill()
	}
	for _, m := range nodes {
		volumes[m].PlugIn()
	}
}

func TestCataloguePowerCutOfAllNodes(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	volumes := catalogueVolumes(c)
	c.StartAll()
	rnd := harness.Choices(t, 2700)
	tr := c.Begin(rnd, "orders", 3, 3)
	for range tier.Count(3, 40) {
		tr.Flows(100 + rnd.Int64N(400))
		cataloguePowerCut(volumes, c.Nodes[1:]...)
		c.StartAll()
		tr.Heals()
	}
	tr.Judge()
	c.StopAll()
}

// Two nodes acknowledge records while the third is cut off. One of the two loses power and
// the other freezes, so the new majority has those records only if they were synced.
func TestCataloguePowerCutBesideAPauseAndAPartition(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.PrepareCluster(t, harness.ClusterSettings{Proxied: true})
	volumes := catalogueVolumes(c)
	c.StartAll()
	rnd := harness.Choices(t, 2701)
	tr := c.Begin(rnd, "orders", 3, 3)
	for range tier.Count(1, 20) {
		order := rnd.Perm(3)
		behind, crashed, frozen := c.Nodes[1+order[0]], c.Nodes[1+order[1]], c.Nodes[1+order[2]]
		c.Links.Around(behind.Number, harness.Cut)
		tr.Heals()
		tr.Flows(300)
		frozen.Pause()
		cataloguePowerCut(volumes, crashed)
		c.Links.Heal()
		crashed.Start()
		tr.Heals()
		frozen.Resume()
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// catalogueInjection is strace attached to a node, tampering with some system calls.
type catalogueInjection struct {
	log string
	end func()
}

// catalogueInject applies an action of strace, such as "error=EIO", to calls until end.
func catalogueInject(m *harness.Member, calls, action string) catalogueInjection {
	t := m.C.T
	t.Helper()
	if why := harness.WhyNoStrace(); why != "" {
		t.Skip(why)
	}
	log := filepath.Join(t.TempDir(), "strace")
	tracer := exec.Command("strace", "-f", "-o", log, "-p", strconv.Itoa(m.Is().Cmd.Process.Pid), "-e", "signal=none",
		"-e", "trace="+calls, "-e", "inject="+calls+":"+action)
	var stderr harness.SyncBuffer
	tracer.Stderr, tracer.SysProcAttr = &stderr, harness.WithTheTest()
	harness.Must(t, tracer.Start())
	end := sync.OnceFunc(func() {
		_ = tracer.Process.Kill() // it has ended if the node has
		_ = tracer.Wait()
	})
	t.Cleanup(end)
	harness.Until(t, "strace is attached", func() bool { return strings.Contains(stderr.String(), "attached") })
	return catalogueInjection{log, end}
}

// hit reports whether the node has made one of the calls.
func (i catalogueInjection) hit() bool {
	text, _ := os.ReadFile(i.log) // strace may not have created it yet
	return strings.Contains(string(text), "(")
}

func catalogueExited(n *harness.Node) bool {
	select {
	case <-n.Exited:
		return true
	default:
		return false
	}
}

// catalogueMustReportDiskError expects a node that has exited to have named a disk error.
func catalogueMustReportDiskError(n *harness.Node, reason string) {
	n.T.Helper()
	if code := n.ExitCode(); code != harness.ExitDisk || !strings.Contains(n.Messages(), reason) {
		n.T.Errorf("the node exited with %d, want %d and %q\n%s", code, harness.ExitDisk, reason, n.Messages())
	}
}

func TestCatalogueFailedFsyncStopsOneNodeOfThree(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2702), "orders", 3, 3)
	for p := range int32(2) {
		leader := c.Leader("orders", p)
		n := leader.Is()
		eio := catalogueInject(leader, catalogueSyncCalls, "error=EIO:when=1")
		harness.Until(t, "the node exits", func() bool { return catalogueExited(n) })
		eio.end()
		catalogueMustReportDiskError(n, "input/output error")
		tr.Heals()
		leader.Start()
		c.AwaitInSync("orders", 3, 3)
	}
	tr.Judge()
	c.StopAll()
}

// Every read of a node's disk fails while consumers read from it. The node treats that as
// corruption, and refills its replicas from the others.
func TestCatalogueFailedReadsAreReportedAndLoseNothing(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const count = 40
	c := harness.NewCluster(t, harness.ClusterSettings{})
	c.Create(harness.ScrubTopic, 1, 3)
	harness.ScrubProduce(t, c.Seeds(), count, harness.FramedValue)
	tr := c.Begin(harness.Choices(t, 2703), "orders", 3, 3)
	leader := c.Leader(harness.ScrubTopic, 0)
	n := leader.Is()
	eio := catalogueInject(leader, "pread64,preadv,preadv2,sendfile", "error=EIO")
	consumer := harness.ScrubConsumer(t, c.Seeds(), harness.Patient()...)
	harness.Until(t, "the node reports the failed read", func() bool { return n.Said("input/output error") > 0 })
	consumer.Close()
	eio.end()
	n.UntilReady()
	c.AwaitInSync(harness.ScrubTopic, 1, 3)
	harness.ScrubConsume(t, c.Seeds(), count, harness.FramedValue)
	tr.Heals()
	tr.Judge()
	c.StopAll()
}

func TestCatalogueSlowAndHungFsync(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const hung = "3600s"
	c := harness.NewCluster(t, harness.ClusterSettings{})
	tr := c.Begin(harness.Choices(t, 2704), "orders", 1, 3)
	delay := func(m *harness.Member, by string) (end func()) {
		slow := catalogueInject(m, catalogueSyncCalls, "delay_enter="+by)
		harness.Until(t, "an fsync is delayed", slow.hit)
		return func() {
			slow.end()
			c.AwaitInSync("orders", 1, 3)
		}
	}
	servesDespite := func(m *harness.Member, by string) {
		defer delay(m, by)()
		tr.Heals()
		tr.Flows(300)
	}
	servesDespite(c.Others(c.Leader("orders", 0))[0], "500ms")
	servesDespite(c.Others(c.Leader("orders", 0))[1], hung)
	servesDespite(c.Leader("orders", 0), "200ms")
	servesDespite(c.Leader("orders", 0), hung)
	tr.Judge()
	c.StopAll()
}

// fileToHarm is the largest segment of a data directory, or else a file of a random kind.
// It leaves out the files that a repair has set aside.
func fileToHarm(t *testing.T, rnd *rand.Rand, data string, segment bool) string {
	t.Helper()
	kinds := harness.FilesIn(t, data)
	for kind, files := range kinds {
		if kinds[kind] = slices.DeleteFunc(files, func(file string) bool { return strings.Contains(file, ".damaged-") }); len(kinds[kind]) == 0 {
			delete(kinds, kind)
		}
	}
	if segment {
		return slices.MaxFunc(kinds[".seg"], func(a, b string) int {
			return cmp.Compare(harness.BytesIn(filepath.Join(data, a)), harness.BytesIn(filepath.Join(data, b)))
		})
	}
	files := kinds[slices.Sorted(maps.Keys(kinds))[rnd.IntN(len(kinds))]]
	return files[rnd.IntN(len(files))]
}

// Each kind of harm hits a segment and one other file of a stopped node. It is always the same
// node, because the promise covers a minority of the replicas.
func TestCatalogueCorruptReplicaIsRefilled(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--scrub-interval", "1s"}})
	rnd := harness.Choices(t, 2705)
	tr := c.Begin(rnd, "orders", 3, 3)
	m := c.Nodes[1+rnd.IntN(3)]
	detected := 0
	for round := range 2 * len(harness.Harms) {
		harness.Until(t, "the node has a segment", func() bool { return harness.BytesIn(filepath.Join(m.Data, "segments")) > 100_000 })
		m.Stop()
		segment, h := round%2 == 0, round/2
		file := fileToHarm(t, rnd, m.Data, segment)
		harness.Harm(t, rnd, filepath.Join(m.Data, file), h)
		_, _, checked := harness.Call(t, "check", m.Data)
		n := m.Begin()
		started := n.IsReady()
		// Damage may miss every live record: it may hit padding, or a segment that a refill has replaced.
		if segment && checked == harness.ExitDisk {
			detected++
		} else if segment && (checked != 0 || !started) {
			t.Errorf("%s: %s: sluice check exited with %d, want %d", file, harness.Harms[h].Name, checked, harness.ExitDisk)
		}
		t.Logf("%s: %s: check exits with %d; the node starts: %t", file, harness.Harms[h].Name, checked, started)
		if !started {
			catalogueMustReportDiskError(n, "damaged")
			harness.ExpectExit(t, 0, "", "repair", m.Data, "--accept-loss")
			m.Start()
		}
		c.AwaitInSync("orders", 3, 3)
	}
	if detected == 0 {
		t.Error("sluice check found none of the damaged segments")
	}
	other := c.Others(m)[rnd.IntN(2)]
	other.Kill() // every acknowledgement needs the repaired node
	tr.Heals()
	other.Start()
	tr.Judge()
	c.StopAll()
}
