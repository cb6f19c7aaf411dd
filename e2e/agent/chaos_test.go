package agent

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

func TestOnlyTheKilledPartComesBackAndTheLedgerBalances(t *testing.T) {
	for i, channel := range []string{"file", "memory"} {
		t.Run(channel, func(t *testing.T) {
			t.Parallel()
			l := harness.NewLogAgent(t, harness.Choices(t, 500+i), harness.LogAgentSettings{Channel: channel, Sinks: 2, Rotates: true})
			n := harness.Start(t, filepath.Join(l.Dir, "stderr"), harness.Command(nil, "serve", "--data", l.Data(),
				"--http", "127.0.0.1:0", "--kafka", "127.0.0.1:0", "--ready-json", "--allow-chaos", l.Conf))
			n.MustBeReady()
			l.Feed.Begin()
			victims := []string{"agent/a1/source/r1", "agent/a1/channel/c1", "agent/a1/sink/k1", "agent/a1/sink/k2"}
			want := map[string]int{}
			seenWaiting := false
			var last harness.Actor
			out := int64(0)
			t.Cleanup(func() {
				if t.Failed() {
					t.Logf("the part killed last: %+v; it was killed %d times\n%s", last, want[last.Path], n.Messages())
				}
			})
			kill := func(victim string) {
				harness.ExpectExit(t, 0, "", "actor", "kill", victim, "--server", l.Data())
				want[victim]++
				harness.Until(t, victim+" is back", func() bool {
					p := harness.Actors(t, l.Data())[victim]
					last = p
					seenWaiting = seenWaiting || p.State == "BACKOFF" && strings.Contains(p.Reason, "killed on purpose")
					return p.State == "RUNNING" && p.Restarts == want[victim]
				})
			}
			for k := range harness.Times(5, 12, 60) {
				// Each in turn: a part that fails more than thirty times, with no minute
				// of peace between, is left alone.
				if k%len(victims) == 0 {
					l.Rnd.Shuffle(len(victims), func(i, j int) { victims[i], victims[j] = victims[j], victims[i] })
				}
				kill(victims[k%len(victims)])
			}
			// Each time it waits twice as long: in the end long enough for the slowest look.
			for k := 0; !seenWaiting && k < 8; k++ {
				kill(victims[0])
			}
			if !seenWaiting {
				t.Error("no part was ever seen waiting for its restart")
			}
			l.Feed.End(t)
			awaitIdleParts(t, l)
			// What a killed part had not committed is cut from its files when it is back.
			harness.UntilStill(t, "everything is out", func() (done, moved bool) {
				before := out
				out = harness.BytesIn(l.Outs()...)
				return out == l.Feed.Bytes, out != before
			})
			for path, p := range harness.Actors(t, l.Data()) {
				if p.Restarts != want[path] {
					t.Errorf("%s was restarted %d times, want %d", path, p.Restarts, want[path])
				}
			}
			mustBalance(l, n)
			t.Logf("balanced after %v", time.Since(l.Began).Round(time.Millisecond))
			l.MustBeWhole(l.Finish(n))
		})
	}
}

// mustBalance fails the test unless the ledger says that every line was
// received and delivered, and nothing else.
func mustBalance(l *harness.LogAgent, n *harness.Node) {
	l.T.Helper()
	var metrics string
	sum := func(prefix string) (values []string) {
		for line := range strings.Lines(metrics) {
			if strings.HasPrefix(line, prefix) {
				values = append(values, strings.TrimSpace(line[strings.LastIndex(line, " "):]))
			}
		}
		return values
	}
	balanced := func() bool {
		metrics = n.Get("/metrics")
		received, held := sum(`sluice_ledger_events{account="received"`), sum(`sluice_ledger_events{account="held"`)
		delivered, open := sum(`sluice_ledger_events{account="delivered"`), sum("sluice_ledger_unaccounted_events")
		if len(received) != 1 || len(held) != 1 || len(delivered) != 1 || len(open) < 4 {
			return false
		}
		for _, v := range open {
			if v != "0" {
				return false
			}
		}
		return held[0] == "0" && received[0] == delivered[0]
	}
	for deadline := time.Now().Add(harness.StillMax); !balanced(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			var ledger []string
			for line := range strings.Lines(metrics) {
				if strings.HasPrefix(line, "sluice_ledger") {
					ledger = append(ledger, line)
				}
			}
			l.T.Errorf("the ledger does not balance:\n%s", strings.Join(ledger, ""))
			return
		}
	}
}

func awaitIdleParts(t *testing.T, l *harness.LogAgent) {
	t.Helper()
	harness.Until(t, "every part runs and no message waits", func() bool {
		for _, p := range harness.Actors(t, l.Data()) {
			if p.State != "RUNNING" || p.Mailbox != 0 {
				return false
			}
		}
		return true
	})
}
