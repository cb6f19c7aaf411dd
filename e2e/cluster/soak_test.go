package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// upkeep is what a node holds on to. Files of its store do not count: they grow with
// what is in them. Nor do their pages that Badger has mapped, which the system takes back
// when it likes: memory is what Go's runtime has and has not given back.
type upkeep struct{ goroutines, files, memory float64 }

func (u upkeep) String() string {
	return fmt.Sprintf("%.0f goroutines, %.0f open files, %.0f MiB", u.goroutines, u.files, u.memory/(1<<20))
}

// upkeepOf is the least that the node needs within a while.
func upkeepOf(m *harness.Member, within time.Duration) upkeep {
	t := m.C.T
	t.Helper()
	least := upkeep{1e12, 1e12, 1e12}
	for until := time.Now().Add(within); time.Now().Before(until); time.Sleep(500 * time.Millisecond) {
		is := map[string]float64{}
		for _, line := range m.Metrics("") {
			name, text, _ := strings.Cut(line, " ")
			is[name], _ = strconv.ParseFloat(text, 64)
		}
		memory := is["go_memstats_sys_bytes"] - is["go_memstats_heap_released_bytes"]
		if memory <= 0 || is["go_goroutines"] == 0 {
			t.Fatalf("the metrics of %s do not tell its memory and goroutines", m.Name())
		}
		least.goroutines, least.memory = min(least.goroutines, is["go_goroutines"]), min(least.memory, memory)
		least.files = min(least.files, float64(openFiles(m)))
	}
	return least
}

// openFiles counts the node's open files and connections, but for its store's. It
// knows of none where there is no /proc.
func openFiles(m *harness.Member) (n int) {
	dir := fmt.Sprintf("/proc/%d/fd", m.Is().Cmd.Process.Pid)
	all, _ := os.ReadDir(dir)
	for _, fd := range all {
		if to, err := os.Readlink(filepath.Join(dir, fd.Name())); err == nil && !strings.HasPrefix(to, m.Data) {
			n++
		}
	}
	return n
}

// trouble is a fault of a soak, with what it is called. It returns when it is over.
type trouble struct {
	name string
	do   func(c *harness.Cluster, rnd *rand.Rand)
}

// troubles are those of a cluster whose first node is never started again.
func troubles(net *machines) []trouble {
	mortal := func(c *harness.Cluster, rnd *rand.Rand) *harness.Member { return c.Nodes[2+rnd.IntN(2)] }
	some := func(rnd *rand.Rand) { time.Sleep(time.Duration(rnd.IntN(5000)) * time.Millisecond) }
	all := []trouble{
		{"kill -9", func(c *harness.Cluster, rnd *rand.Rand) {
			m := mortal(c, rnd)
			m.Kill()
			some(rnd)
			m.Start()
		}},
		{"a restart", func(c *harness.Cluster, rnd *rand.Rand) {
			m := mortal(c, rnd)
			m.Stop()
			m.Start()
		}},
		{"SIGSTOP", func(c *harness.Cluster, rnd *rand.Rand) {
			m := c.Nodes[1+rnd.IntN(3)]
			m.Pause()
			some(rnd)
			m.Resume()
		}},
		{"an empty directory", func(c *harness.Cluster, rnd *rand.Rand) {
			m := mortal(c, rnd)
			m.Kill()
			if err := os.RemoveAll(m.Data); err != nil {
				c.T.Error(err)
			}
			m.Start()
		}},
		{"partitions of other leaders", func(c *harness.Cluster, _ *rand.Rand) {
			req := kmsg.NewPtrElectLeadersRequest()
			req.TimeoutMillis = 5000
			if _, err := c.Client().Request(c.T.Context(), req); err != nil {
				c.T.Errorf("elect leaders: %v", err)
			}
		}},
	}
	if net != nil {
		all = append(all, trouble{"lost packets", func(c *harness.Cluster, rnd *rand.Rand) {
			from := 1 + rnd.IntN(3)
			net.mute(from, from%3+1)
			if rnd.IntN(2) == 0 {
				net.mute(from, (from+1)%3+1)
			}
			some(rnd)
			net.heal(3)
		}})
	}
	return all
}

// Three nodes work for as long as SLUICE_SOAK says, in trouble of every kind, one
// after the other: nothing is lost, and what the node holds on to that lives all
// the time does not grow.
func TestSoak(t *testing.T) {
	span, err := time.ParseDuration(os.Getenv("SLUICE_SOAK"))
	if err != nil {
		t.Skip("SLUICE_SOAK does not say for how long, like 1h; see .ci/soak")
	}
	c := harness.PrepareCluster(t, harness.ClusterSettings{})
	var net *machines
	if why := whyNoMachines(); why == "" {
		net = spread(c)
	} else {
		t.Log("no packets are lost: ", why)
	}
	harness.Describes.Store(t.Name(), c.Describe)
	c.StartAll()
	rnd := harness.Choices(t, 2400)
	tr := c.Begin(rnd, "orders", 6, 3)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var reading sync.WaitGroup
	reader, err := kgo.NewClient(append(harness.Patient(), kgo.SeedBrokers(c.Seeds()...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"))...)
	if err != nil {
		t.Fatal(err)
	}
	reading.Go(func() {
		defer reader.Close()
		for ctx.Err() == nil {
			reader.PollFetches(ctx)
		}
	})
	all, oldest := troubles(net), c.Nodes[1]
	var first upkeep
	for round := 0; time.Since(tr.Began) < span; round++ {
		tr.Load.Mark()
		one := all[round%len(all)]
		one.do(c, rnd)
		tr.Flows(300)
		tr.Heals()
		c.AwaitInSync("orders", 6, 3)
		tr.Gap(one.name, cutGap)
		if round == 2*len(all)-1 { // every kind of trouble has been met by now
			first = upkeepOf(oldest, 5*time.Second)
		}
		if round%len(all) == 0 {
			fmt.Printf("%v of %v: %d records, %d faults\n", time.Since(tr.Began).Round(time.Second), span, tr.Load.Acked(), round+1)
		}
	}
	last := upkeepOf(oldest, 5*time.Second)
	t.Logf("at first %v, in the end %v", first, last)
	if first == (upkeep{}) {
		t.Errorf("%v is too short for every kind of trouble twice", span)
	} else if last.goroutines > 1.05*first.goroutines+5 || last.files > 1.05*first.files+10 || last.memory > 1.5*first.memory+100<<20 {
		t.Errorf("C11 %s needs more and more: at first %v, in the end %v", oldest.Name(), first, last)
	}
	tr.Judge()
	stop()
	reading.Wait()
	c.StopAll()
}
