package cluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
)

// This is a benchmark: -v prints the figures of docs/benchmarks.md.
func TestWhatEdgeHostsCost(t *testing.T) {
	hosts, _ := strconv.Atoi(os.Getenv("SLUICE_HOSTS"))
	if hosts <= 0 {
		t.Skip("skipped: a benchmark; set SLUICE_HOSTS to a number of hosts")
	}
	simulator := filepath.Join(t.TempDir(), "simulate")
	if out, err := exec.Command("go", "build", "-o", simulator, "../../runtime/internal/fleet/simulate").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	f := newEdgeFleet(t, 3, "127.0.0.1")
	f.run(0, "", "deploy", f.topology("role=web", "role=r0"))
	total := func(metric func(*harness.BenchNode) float64) (sum float64) {
		for _, value := range (&largeCluster{Cluster: f.Cluster}).each(metric) {
			sum += value
		}
		return sum
	}
	idle := func(what string) {
		time.Sleep(settleFor)
		before, began := total((*harness.BenchNode).CPUSeconds), time.Now()
		var sum, peak, samples float64 // memory swings by a third between two collections
		for ; time.Since(began) < idleFor; time.Sleep(time.Second) {
			resident := total((*harness.BenchNode).ResidentMiB)
			sum, peak, samples = sum+resident, max(peak, resident), samples+1
		}
		cores := (total((*harness.BenchNode).CPUSeconds) - before) / time.Since(began).Seconds()
		t.Logf("%s: %.3f cores; resident on three nodes: mean %.0f MiB, peak %.0f MiB", what, cores, sum/samples, peak)
	}
	compareAgents := startJoinedAndAlone(f)
	idle("one host")
	compareAgents()

	// The producer's latency is compared with that of as many seconds right after.
	connect := func(what string) {
		began := time.Now()
		during := produceLatency(f, func() { f.awaitConnected(hosts + 1) })
		took := time.Since(began)
		t.Logf("%s: %.1f s; a producer meanwhile: %s; afterwards: %s", what, took.Seconds(), during, produceLatency(f, func() { time.Sleep(took) }))
	}
	var view admin.Fleet
	f.await("a host has told its version", func(v admin.Fleet) bool { view = v; return v.Totals.Connected == 1 })
	simulate := exec.Command(simulator, "-join", f.join, "-token-file", f.token, "-hosts", fmt.Sprint(hosts), "-version", view.Hosts[0].Version)
	simulate.SysProcAttr = harness.WithTheTest()
	harness.Start(t, filepath.Join(f.Dir, "simulate.stderr"), simulate)
	connect("all join")
	idle(fmt.Sprint(hosts, " more hosts"))
	restart := func(what string) {
		for _, m := range f.Others() {
			m.Kill()
		}
		time.Sleep(30 * time.Second)
		f.StartAll()
		connect(what)
	}
	restart("all reconnect after a restart of the cluster")
	busy := 8 * runtime.NumCPU()
	for range busy {
		loop := exec.Command("sh", "-c", "while :; do :; done")
		loop.SysProcAttr = harness.WithTheTest()
		harness.Start(t, filepath.Join(f.Dir, "busy.stderr"), loop)
	}
	restart(fmt.Sprintf("the same beside %d busy processes", busy))
}

// startJoinedAndAlone runs one configuration twice. The result logs the memory of both.
func startJoinedAndAlone(f *edgeFleet) func() {
	conf := filepath.Join(f.Dir, "flume.conf")
	harness.WriteFile(f.T, conf, "a.channels = c\na.sinks = k\na.channels.c.type = file\na.sinks.k.type = null\na.sinks.k.channel = c\n")
	joined := f.host("joined", "-n", "a", "-f", conf, "--http", "127.0.0.1:0").start()
	alone := harness.Launch(f.T, f.Dir, "-f", conf)
	return func() {
		for what, n := range map[string]*harness.Node{"joined": joined.Node, "alone": alone} {
			process := &harness.BenchNode{B: f.T, PID: n.Cmd.Process.Pid}
			f.T.Logf("an agent, %s: %.1f MiB resident, %.0f kB of it anonymous", what, process.ResidentMiB(), process.AnonymousKB())
		}
	}
}

// produceLatency writes a record every 20 ms while wait runs.
func produceLatency(f *edgeFleet, wait func()) string {
	client := f.NewClient(append(harness.AsInitialAdmin(f.T, f.secure), kgo.ProducerLinger(0))...)
	produce := func() time.Duration {
		began := time.Now()
		if err := client.ProduceSync(f.T.Context(), &kgo.Record{Topic: "lines", Key: []byte("k")}).FirstErr(); err != nil {
			f.T.Error(err)
		}
		return time.Since(began).Round(100 * time.Microsecond)
	}
	produce() // it logs in
	times := []time.Duration{produce()}
	stop := task.Background(f.T.Context(), func(ctx context.Context) {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			times = append(times, produce())
		}
	})
	wait()
	stop()
	slices.Sort(times)
	return fmt.Sprintf("median %v, p99 %v", times[len(times)/2], times[len(times)*99/100])
}
