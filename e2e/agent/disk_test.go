package agent

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

// failing lets the next call of a running node fail with EIO, once, and waits for that call.
// Badger calls msync only for a full memtable or a purge, which a slow machine takes minutes to reach.
func failing(t *testing.T, n *harness.Node, calls string) (end func()) {
	t.Helper()
	trace := filepath.Join(t.TempDir(), "trace")
	tracer := exec.Command("strace", "-f", "-qq", "-o", trace, "-e", "signal=none", "-p", fmt.Sprint(n.Cmd.Process.Pid),
		"-e", "trace="+calls, "-e", "inject="+calls+":error=EIO:when=1")
	if err := tracer.Start(); err != nil {
		t.Fatal(err)
	}
	end = func() {
		tracer.Process.Kill()
		tracer.Wait()
	}
	for began := time.Now(); time.Since(began) < 6*time.Minute; time.Sleep(100 * time.Millisecond) {
		if text, _ := os.ReadFile(trace); strings.Contains(string(text), "INJECTED") {
			return end
		}
	}
	end()
	t.Fatalf("the node has not called %s\n%s", calls, n.Messages())
	return nil
}

// After a failed sync the kernel may have dropped what was written, and the
// next one succeeds: so there must be none.
func TestASyncThatFailsEndsTheNodeAndNothingIsLost(t *testing.T) {
	tier.Slow(t)
	if why := harness.WhyNoStrace(); why != "" {
		t.Skip(why)
	}
	for i, call := range []string{"fsync", "fdatasync", "msync"} {
		t.Run(call, func(t *testing.T) {
			t.Parallel()
			l := harness.NewLogAgent(t, harness.Choices(t, 470+i), harness.LogAgentSettings{Channel: "file", Sinks: 1, Rotates: true, Roll: 1})
			l.Feed.Begin()
			for range harness.Times(1, 2, 10) {
				n := l.Start()
				n.MustBeReady()
				end := failing(t, n, call)
				select {
				case <-n.Exited:
				case <-time.After(harness.StillMax):
					t.Errorf("the node still runs %v after a failed %s", harness.StillMax, call)
				}
				end()
				n.Kill()
				l.Kills++
				if code := n.ExitCode(); code != harness.ExitDisk {
					t.Errorf("%s failed and the node ended with %v, want exit code %d\n%s", call, n.Err, harness.ExitDisk, n.Messages())
				}
				// Badger drops the cause of a compaction's failure.
				if said := n.Messages(); !strings.Contains(said, "input/output error") && !strings.Contains(said, "could not write a table") {
					t.Errorf("%s failed, and the messages do not say so:\n%s", call, n.Messages())
				}
				n = l.Start()
				n.MustBeReady()
				n.Kill()
			}
			l.Feed.End(t)
			l.MustBeWhole(l.Finish(l.Start()))
		})
	}
}

// flip turns one bit in the last third of what a file holds, in place: whoever
// has it open sees it.
func flip(l *harness.LogAgent, path string) {
	l.T.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		l.T.Fatal(err)
	}
	defer f.Close()
	all, err := os.ReadFile(path)
	if err != nil {
		l.T.Fatal(err)
	}
	used := harness.TrimZeros(all)
	if len(used) == 0 {
		used = all
	}
	if len(used) == 0 {
		return
	}
	at := len(used) - 1 - l.Rnd.IntN((len(used)+2)/3)
	if _, err := f.WriteAt([]byte{used[at] ^ 1<<l.Rnd.IntN(8)}, int64(at)); err != nil {
		l.T.Fatal(err)
	}
	totals.Add(totals.Corruptions, 1)
}

// What the channel holds is damaged under the running agent: each event comes,
// or is named, then or at the next start.
func TestDamageWhileTheAgentRunsIsHarmlessOrNamed(t *testing.T) {
	tier.Long(t)
	for i := range harness.Times(2, 6, 40) {
		t.Run(fmt.Sprintf("life%d", i), func(t *testing.T) {
			t.Parallel()
			large := i/2%2 == 0 // all events lie in the segment
			l := harness.NewLogAgent(t, harness.Choices(t, 2000+i), harness.LogAgentSettings{Channel: "file", Sinks: 1, Batch: map[bool]int{true: 1000, false: 10}[large]})
			undo := block(t, l.Outs()[0])
			l.Put(9000)
			n := l.Start()
			n.MustBeReady()
			held := func() bool {
				return strings.Contains(n.Get("/metrics"), `sluice_ledger_events{account="held",agent="a1",node="a1"} 9000`)
			}
			harness.Until(t, "the channel holds what was put", held)
			// What was just put may still lie in memory, too.
			time.Sleep(300 * time.Millisecond) // the witness hears of it within 100 ms
			n.Kill()
			n = l.Start()
			n.MustBeReady()
			harness.Until(t, "the channel holds it again", held)
			kinds := harness.FilesIn(t, l.Data())
			delete(kinds, ".tmp") // those come and go
			names := slices.Sorted(maps.Keys(kinds))
			kind := names[l.Rnd.IntN(len(names))]
			if i%2 == 0 && kinds[".seg"] != nil {
				kind = ".seg"
			}
			file := kinds[kind][l.Rnd.IntN(len(kinds[kind]))]
			what := fmt.Sprintf("%s: a bit was flipped while the agent ran", file)
			flip(l, filepath.Join(l.Data(), file))
			undo()
			if goOnWith(l, n, what) {
				return
			}
			t.Logf("%s: harmless while it ran", what)
			if large && kind == ".seg" {
				t.Errorf("%s: nobody noticed that the events in it have changed", what)
			}
			if !goOn(l, what) {
				t.Logf("%s: harmless at the next start", what)
			}
		})
	}
}
