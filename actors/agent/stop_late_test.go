package agent_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// backlogged runs test for each kind of source, once that waits at a full channel with lines left to read.
func backlogged(t *testing.T, lines int, test func(t *testing.T, n *channeltest.Node, g *agent.Agent, kind string)) {
	tier.Long(t)
	for _, kind := range []string{"syslogtcp", "multiport_syslogtcp", "netcat", "exec"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			a, address := unacknowledging(t, kind, fmt.Sprintf(`a1.sources.r1.shell = /bin/sh -c
a1.sources.r1.command = trap '' TERM; seq %d; sleep 60
a1.sources.r1.batchSize = 100
a1.channels.c1.type = file
a1.channels.c1.transactionCapacity = 100`, lines))
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			n.Tree.EnableFaults()
			g := start(t, n, a)
			if kind != "exec" {
				sendLines(t, address, lines)
			}
			n.Until("the channel is full", func() bool { return g.Report.Status().Sources[0].BlockedBy != "" })
			test(t, n, g, kind)
		})
	}
}

// kept counts the events in the channel and the source's dead letters.
func kept(t *testing.T, n *channeltest.Node, g *agent.Agent) int64 {
	t.Helper()
	return g.Report.Status().Sources[0].Ledger.Delivered + letters(t, n, "r1.source")
}

// A node closes its store as soon as LeftBehind returns.
func TestAStopWithoutTimeKeepsABacklog(t *testing.T) {
	const sent = 3000
	backlogged(t, sent, func(t *testing.T, n *channeltest.Node, g *agent.Agent, _ string) {
		over, cancel := context.WithTimeout(t.Context(), 0)
		defer cancel()
		g.Drain(over, over, true)
		var stopping task.Group
		stopping.Start(func() { g.Stop(over) })
		left := g.Report.LeftBehind()
		stopping.Wait()
		if got := kept(t, n, g); got != sent || left != nil {
			t.Errorf("%d of %d events are kept, and the stop reports %v", got, sent, left)
		}
	})
}

func TestABacklogThatItsChannelRefusesAtAStopBecomesDeadLetters(t *testing.T) {
	const sent = 3000
	backlogged(t, sent, func(t *testing.T, n *channeltest.Node, g *agent.Agent, kind string) {
		if kind == "netcat" {
			stop(g)
			return // it answers a refusal with FAILED
		}
		n.System.Root.Stop(n.System.NewLocalPID("agent/a1/channel/c1"))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		g.Stop(ctx)
		if got, left := kept(t, n, g), fmt.Sprint(g.Report.LeftBehind()); got < sent || strings.Contains(left, "lost") {
			t.Errorf("%d of %d events are kept, and the stop reports %s", got, sent, left)
		}
	})
}

func TestASourceThatIsCutOffKeepsWhatItHasReadAndReportsTheRest(t *testing.T) {
	const sent = 10_000 // more than a source reads at once, and less than a pipe holds
	backlogged(t, sent, func(t *testing.T, n *channeltest.Node, g *agent.Agent, kind string) {
		read := g.Report.Status().Sources[0].Ledger.Received
		resume, err := n.Tree.Pause("agent/a1/channel/c1")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		var stopping task.Group
		stopping.Start(func() { g.Stop(ctx) })
		n.Until("the source is cut off", func() bool { return g.Report.Status().Sources[0].Ledger.DeadLettered > 0 })
		resume()
		stopping.Wait()
		got, left := kept(t, n, g), fmt.Sprint(g.Report.LeftBehind())
		if got < read || kind == "exec" && got < sent || (got < sent) != strings.Contains(left, "lost") || !strings.Contains(left, "dead letters") {
			t.Errorf("of %d events %d were read, and %d are kept; the stop reports %s", sent, read, got, left)
		}
	})
}
