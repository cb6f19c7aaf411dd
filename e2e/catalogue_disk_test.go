package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/sluicehq/sluice/e2e/tier"
)

const catalogueSyncCalls = "fsync,fdatasync,msync"

// catalogueVolumes puts each node of a prepared cluster on a volume whose power can be cut.
func catalogueVolumes(c *cluster) map[*member]*volume {
	c.t.Helper()
	volumes := map[*member]*volume{}
	for _, m := range c.nodes[1:] {
		volumes[m] = newVolume(c.t)
		m.data = filepath.Join(volumes[m].dir, "data")
	}
	return volumes
}

// catalogueHalt stops a node before its power is cut. While ext4 shuts down, an fsync can succeed
// for data that is then dropped, and a running node would acknowledge it. Once one thread has
// stopped, none returns from the kernel, so an fsync may still be under way.
func catalogueHalt(n *node) {
	n.t.Helper()
	mustSucceed(n.t, n.cmd.Process.Signal(syscall.SIGSTOP))
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.cmd.Process.Pid))
	mustSucceed(n.t, err)
	until(n.t, "the node has stopped", func() bool {
		return slices.ContainsFunc(threads, func(path string) bool {
			stat, _ := os.ReadFile(path) // threads come and go
			return strings.Contains(string(stat), ") T ")
		})
	})
}

// cataloguePowerCut ends the nodes together and drops all that they had not synced.
func cataloguePowerCut(volumes map[*member]*volume, nodes ...*member) {
	for _, m := range nodes {
		catalogueHalt(m.is())
	}
	for _, m := range nodes {
		volumes[m].pull()
	}
	for _, m := range nodes {
		m.kill()
	}
	for _, m := range nodes {
		volumes[m].plugIn()
	}
}

func TestCataloguePowerCutOfAllNodes(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{})
	volumes := catalogueVolumes(c)
	c.startAll()
	rnd := choices(t, 2700)
	tr := c.begin(rnd, "orders", 3, 3)
	for range tier.Count(3, 40) {
		tr.flows(100 + rnd.Int64N(400))
		cataloguePowerCut(volumes, c.nodes[1:]...)
		c.startAll()
		tr.heals()
	}
	tr.judge()
	c.stopAll()
}

// Two nodes acknowledge records while the third is cut off. One of the two loses power and
// the other freezes, so the new majority has those records only if they were synced.
func TestCataloguePowerCutBesideAPauseAndAPartition(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := prepareCluster(t, clusterSettings{proxied: true})
	volumes := catalogueVolumes(c)
	c.startAll()
	rnd := choices(t, 2701)
	tr := c.begin(rnd, "orders", 3, 3)
	for range tier.Count(1, 20) {
		order := rnd.Perm(3)
		behind, crashed, frozen := c.nodes[1+order[0]], c.nodes[1+order[1]], c.nodes[1+order[2]]
		c.links.around(behind.number, cut)
		tr.heals()
		tr.flows(300)
		frozen.pause()
		cataloguePowerCut(volumes, crashed)
		c.links.heal()
		crashed.start()
		tr.heals()
		frozen.resume()
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// catalogueInjection is strace attached to a node, tampering with some system calls.
type catalogueInjection struct {
	log string
	end func()
}

// catalogueInject applies an action of strace, such as "error=EIO", to calls until end.
func catalogueInject(m *member, calls, action string) catalogueInjection {
	t := m.c.t
	t.Helper()
	if why := whyNoStrace(); why != "" {
		t.Skip(why)
	}
	log := filepath.Join(t.TempDir(), "strace")
	tracer := exec.Command("strace", "-f", "-o", log, "-p", strconv.Itoa(m.is().cmd.Process.Pid), "-e", "signal=none",
		"-e", "trace="+calls, "-e", "inject="+calls+":"+action)
	var stderr syncBuffer
	tracer.Stderr, tracer.SysProcAttr = &stderr, withTheTest()
	mustSucceed(t, tracer.Start())
	end := sync.OnceFunc(func() {
		_ = tracer.Process.Kill() // it has ended if the node has
		_ = tracer.Wait()
	})
	t.Cleanup(end)
	until(t, "strace is attached", func() bool { return strings.Contains(stderr.String(), "attached") })
	return catalogueInjection{log, end}
}

// hit reports whether the node has made one of the calls.
func (i catalogueInjection) hit() bool {
	text, _ := os.ReadFile(i.log) // strace may not have created it yet
	return strings.Contains(string(text), "(")
}

func catalogueExited(n *node) bool {
	select {
	case <-n.exited:
		return true
	default:
		return false
	}
}

// catalogueMustBlameDisk expects a node that has exited to have named a disk error.
func catalogueMustBlameDisk(n *node, reason string) {
	n.t.Helper()
	if code := n.exitCode(); code != exitDisk || !strings.Contains(n.messages(), reason) {
		n.t.Errorf("the node exited with %d, want %d and %q\n%s", code, exitDisk, reason, n.messages())
	}
}

func TestCatalogueFailedFsyncStopsOneNodeOfThree(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2702), "orders", 3, 3)
	for p := range int32(2) {
		leader := c.leader("orders", p)
		n := leader.is()
		eio := catalogueInject(leader, catalogueSyncCalls, "error=EIO:when=1")
		until(t, "the node exits", func() bool { return catalogueExited(n) })
		eio.end()
		catalogueMustBlameDisk(n, "input/output error")
		tr.heals()
		leader.start()
		c.awaitInSync("orders", 3, 3)
	}
	tr.judge()
	c.stopAll()
}

// Every read of a node's disk fails while consumers read from it. The node treats that as
// corruption, and refills its replicas from the others.
func TestCatalogueFailedReadsAreReportedAndLoseNothing(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const count = 40
	c := newCluster(t, clusterSettings{})
	c.create(scrubTopic, 1, 3)
	scrubProduce(t, c.seeds(), count, framedValue)
	tr := c.begin(choices(t, 2703), "orders", 3, 3)
	leader := c.leader(scrubTopic, 0)
	n := leader.is()
	eio := catalogueInject(leader, "pread64,preadv,preadv2,sendfile", "error=EIO")
	consumer := scrubConsumer(t, c.seeds(), patient()...)
	until(t, "the node reports the failed read", func() bool { return n.said("input/output error") > 0 })
	consumer.Close()
	eio.end()
	n.untilReady()
	c.awaitInSync(scrubTopic, 1, 3)
	scrubConsume(t, c.seeds(), count, framedValue)
	tr.heals()
	tr.judge()
	c.stopAll()
}

func TestCatalogueSlowAndHungFsync(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	const hung = "3600s"
	c := newCluster(t, clusterSettings{})
	tr := c.begin(choices(t, 2704), "orders", 1, 3)
	delay := func(m *member, by string) (end func()) {
		slow := catalogueInject(m, catalogueSyncCalls, "delay_enter="+by)
		until(t, "an fsync is delayed", slow.hit)
		return func() {
			slow.end()
			c.awaitInSync("orders", 1, 3)
		}
	}
	servesDespite := func(m *member, by string) {
		defer delay(m, by)()
		tr.heals()
		tr.flows(300)
	}
	servesDespite(c.others(c.leader("orders", 0))[0], "500ms")
	servesDespite(c.others(c.leader("orders", 0))[1], hung)
	servesDespite(c.leader("orders", 0), "200ms")
	servesDespite(c.leader("orders", 0), hung)
	tr.judge()
	c.stopAll()
}

// fileToHarm is the largest segment of a data directory, or else a file of a random kind.
// It leaves out the files that a repair has set aside.
func fileToHarm(t *testing.T, rnd *rand.Rand, data string, segment bool) string {
	t.Helper()
	kinds := filesIn(t, data)
	for kind, files := range kinds {
		if kinds[kind] = slices.DeleteFunc(files, func(file string) bool { return strings.Contains(file, ".damaged-") }); len(kinds[kind]) == 0 {
			delete(kinds, kind)
		}
	}
	if segment {
		return slices.MaxFunc(kinds[".seg"], func(a, b string) int {
			return cmp.Compare(bytesIn(filepath.Join(data, a)), bytesIn(filepath.Join(data, b)))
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
	c := newCluster(t, clusterSettings{args: []string{"--scrub-interval", "1s"}})
	rnd := choices(t, 2705)
	tr := c.begin(rnd, "orders", 3, 3)
	m := c.nodes[1+rnd.IntN(3)]
	detected := 0
	for round := range 2 * len(harms) {
		until(t, "the node has a segment", func() bool { return bytesIn(filepath.Join(m.data, "segments")) > 100_000 })
		m.stop()
		segment, h := round%2 == 0, round/2
		file := fileToHarm(t, rnd, m.data, segment)
		harm(t, rnd, filepath.Join(m.data, file), h)
		_, _, checked := call(t, "check", m.data)
		n := m.begin()
		started := n.isReady()
		// Damage may miss every live record: it may hit padding, or a segment that a refill has replaced.
		if segment && checked == exitDisk {
			detected++
		} else if segment && (checked != 0 || !started) {
			t.Errorf("%s: %s: sluice check exited with %d, want %d", file, harms[h].name, checked, exitDisk)
		}
		t.Logf("%s: %s: check exits with %d; the node starts: %t", file, harms[h].name, checked, started)
		if !started {
			catalogueMustBlameDisk(n, "damaged")
			expectExit(t, 0, "", "repair", m.data, "--accept-loss")
			m.start()
		}
		c.awaitInSync("orders", 3, 3)
	}
	if detected == 0 {
		t.Error("sluice check found none of the damaged segments")
	}
	other := c.others(m)[rnd.IntN(2)]
	other.kill() // every acknowledgement needs the repaired node
	tr.heals()
	other.start()
	tr.judge()
	c.stopAll()
}
