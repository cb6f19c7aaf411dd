package agent

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// block puts a file where the sink's directory was; the answer undoes it.
func block(t *testing.T, dir string) (undo func()) {
	t.Helper()
	away := dir + "-away"
	if err := os.Rename(dir, away); err != nil {
		t.Fatal(err)
	}
	harness.WriteFile(t, dir, "")
	return func() {
		if err := os.Remove(dir); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(away, dir); err != nil {
			t.Fatal(err)
		}
	}
}

func TestWhatASinkCannotWriteWaitsUntilItCan(t *testing.T) {
	tier.Long(t)
	for i, channel := range []string{"file", "memory"} {
		t.Run(channel, func(t *testing.T) {
			t.Parallel()
			l := harness.NewLogAgent(t, harness.Choices(t, 400+i), harness.LogAgentSettings{Channel: channel, Sinks: 1, Roll: 1})
			undo := block(t, l.Outs()[0])
			l.Put(2000)
			n := l.Start()
			n.MustBeReady()
			n.UntilReason("503", "sink/k1", filepath.Base(l.Outs()[0]))
			l.Put(1000)
			undo()
			l.Await(n)
			n.UntilReady()

			// The same while it runs: no new file can be begun for a while.
			undo = block(t, l.Outs()[0])
			for range 20 {
				l.Put(50)
				time.Sleep(100 * time.Millisecond)
			}
			n.UntilReason("503", "sink/k1")
			undo()
			l.MustBeWhole(l.Finish(n))
		})
	}
}

func TestAFullVolumeOfTheStoreHoldsTheSourceUntilThereIsRoom(t *testing.T) {
	tier.Long(t)
	l := harness.NewLogAgent(t, harness.Choices(t, 410), harness.LogAgentSettings{Channel: "file", Sinks: 1})
	harness.Small(t, l.Data(), "256m")
	n := l.Start()
	n.MustBeReady()
	l.Put(1000)
	l.Await(n)
	filler := harness.Fill(t, l.Data(), 1<<20)
	for range 10 {
		l.Put(200)
		time.Sleep(20 * time.Millisecond)
	}
	n.UntilReason("503", "space")
	if !strings.Contains(n.Get("/livez"), "ok") {
		t.Error("the node does not live on a full volume")
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	l.Await(n)
	n.UntilReady()

	// Full again, and killed: it starts on a full volume, or says what is wrong.
	filler = harness.Fill(t, l.Data(), 1<<20)
	l.Put(500)
	n.Kill()
	n = l.Start()
	if n.IsReady() {
		n.UntilReason("503", "space")
	} else if !strings.Contains(n.Messages(), "space") {
		t.Errorf("refused on a full volume for another reason: %v\n%s", n.Err, n.Messages())
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	select {
	case <-n.Exited:
		n = l.Start()
	default:
	}
	l.MustBeWhole(l.Finish(n))
}

func TestAFullVolumeOfASinkHoldsEverythingUntilThereIsRoom(t *testing.T) {
	tier.Slow(t)
	for i, channel := range []string{"file", "memory"} {
		t.Run(channel, func(t *testing.T) {
			l := harness.NewLogAgent(t, harness.Choices(t, 420+i), harness.LogAgentSettings{Channel: channel, Sinks: 1, Roll: 1})
			out := l.Outs()[0]
			harness.Small(t, out, "32m")
			n := l.Start()
			n.MustBeReady()
			l.Put(1000)
			l.Await(n)
			filler := harness.Fill(t, out, 0)
			l.Put(2000)
			n.UntilReason("503", "sink/k1", "no space left")
			l.Put(1000)
			if err := os.Truncate(filler, 0); err != nil {
				t.Fatal(err)
			}
			l.Await(n)
			n.UntilReady()
			if err := os.Remove(filler); err != nil {
				t.Fatal(err)
			}
			l.MustBeWhole(l.Finish(n))
		})
	}
}

func TestABadFileOrNoneLeavesTheOldConfigurationRunning(t *testing.T) {
	l := harness.NewLogAgent(t, harness.Choices(t, 430), harness.LogAgentSettings{Channel: "file", Sinks: 1, Batch: 10})
	good, err := os.ReadFile(l.Conf)
	if err != nil {
		t.Fatal(err)
	}
	write := func(text string) {
		harness.WriteFile(t, l.Conf, text)
	}
	l.Feed.Begin()
	n := l.Start()
	n.MustBeReady()
	moves := func(when string) {
		t.Helper()
		before := harness.BytesIn(l.Outs()...)
		harness.Until(t, "lines come out "+when, func() bool { return harness.BytesIn(l.Outs()...) > before+20_000 })
	}
	reloaded := func(result string) {
		t.Helper()
		harness.Until(t, "the reload shows as "+result, func() bool {
			return strings.Contains(n.Get("/metrics"), `sluice_config_reload_success{node="a1",topology="flume"} `+result)
		})
	}
	moves("before")

	write(strings.Replace(string(good), "TAILDIR", "TAILDIRT", 1))
	n.UntilReason("flume.conf", "TAILDIRT")
	reloaded("0")
	moves("with a bad file")

	write("")
	_ = n.Cmd.Process.Signal(syscall.SIGHUP)
	moves("with an empty file")

	if err := os.Remove(l.Conf); err != nil {
		t.Fatal(err)
	}
	_ = n.Cmd.Process.Signal(syscall.SIGHUP)
	moves("without a file")

	// Good ones, one after the other, under load: components come and go.
	for i := range harness.Times(3, 5, 50) {
		text := regexp.MustCompile(`(sources\.r1\.batchSize) = \d+`).ReplaceAllString(string(good), "$1 = 77")
		if i%2 == 1 {
			text = strings.Replace(string(good), "sink.rollInterval = ", "sink.rollInterval = 1", 1)
		}
		before := n.Said("topology deployed")
		write(text)
		_ = n.Cmd.Process.Signal(syscall.SIGHUP)
		harness.Until(t, "the changed file is deployed", func() bool { return n.Said("topology deployed") > before })
		reloaded("1")
		moves("with a changed file")
	}
	n.UntilReady()
	l.Feed.End(t)
	l.MustBeWhole(l.Finish(n))
}

func TestStoppingInOrderLosesAndRepeatsNothing(t *testing.T) {
	tier.Slow(t)
	for i, channel := range []string{"file", "memory"} {
		t.Run(channel, func(t *testing.T) {
			t.Parallel()
			l := harness.NewLogAgent(t, harness.Choices(t, 440+i), harness.LogAgentSettings{Channel: channel, Sinks: 1 + i%2, Rotates: true})
			l.Feed.Begin()
			for range harness.Times(3, 6, 60) {
				n := l.Start()
				n.MustBeReady()
				time.Sleep(time.Duration(l.Rnd.IntN(500)) * time.Millisecond)
				n.Stop()
				if t.Failed() {
					return
				}
			}
			l.Feed.End(t)
			l.MustBeWhole(l.Finish(l.Start()))
		})
	}
}
