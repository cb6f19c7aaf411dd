//go:build long

package edge

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
)

func TestARemovedAgentRunsUntilItIsEmptyOrStuck(t *testing.T) {
	for name, c := range map[string]struct {
		at   func(second int) (events int64, waiting bool)
		want int // the second in which it stops
	}{
		"empty":          {func(int) (int64, bool) { return 0, true }, 0},
		"slow":           {func(s int) (int64, bool) { return int64(20 - s/25), false }, 500},
		"stuck":          {func(int) (int64, bool) { return 7, false }, 31},
		"one long batch": {func(s int) (int64, bool) { return int64(1 - s/300), true }, 300},
		"stuck later":    {func(s int) (int64, bool) { return 7, s <= 100 }, 131},
	} {
		began := time.Unix(1e9, 0)
		d, second := drain{lastProgress: began}, 0
		for ; second < 1000; second++ {
			events, waiting := c.at(second)
			if d.step(events, waiting, 30*time.Second, began.Add(time.Duration(second)*time.Second)) {
				break
			}
		}
		if second != c.want {
			t.Errorf("%s: it stops after %d s, want %d", name, second, c.want)
		}
	}
}

func TestARemovedAgentLosesOnlyItsSources(t *testing.T) {
	files, err := load.ExtractAgent([]flume.File{{Name: "t.yaml", Data: []byte(`version: 1
compat: true
agents:
  a:
    sources: {s: {type: seq, channels: [sources]}}
    channels: {sources: {type: memory}}
    sinks: {k: {type: logger, channel: sources, maxBytesToLog: "${sys:n:-010}"}}
`)}}, "a")
	must(t, err)
	text := withoutSources(fleet.AgentDefinition{Name: "a", Files: files}).Files[0]
	parsed, faults, err := load.Read([]flume.File{{Name: "a.yaml", Data: []byte(text)}}, load.Options{})
	must(t, err)
	if a := parsed.Agents[0]; len(a.Sources) != 0 || len(a.Channels) != 1 || len(a.Sinks) != 1 || !strings.Contains(text, "${sys:n:-010}") {
		t.Errorf("it has become\n%s\n%v", text, faults)
	}
}

func TestAnIdleSinkDoesNotKeepARemovedAgentRunning(t *testing.T) {
	for state, want := range map[agent.State]bool{agent.Running: true, agent.Backoff: false} {
		s := agent.Status{
			Channels: []agent.ChannelStatus{{Part: agent.Part{Name: "empty"}}, {Part: agent.Part{Name: "full", Ledger: agent.Ledger{Held: 7}}}},
			Sinks:    []agent.SinkStatus{{Part: agent.Part{State: agent.Running}, Channel: "empty"}, {Part: agent.Part{State: state}, Channel: "full"}},
		}
		if got := isDelivering(s); got != want {
			t.Errorf("the sink with events is %s: delivering is %t", state, got)
		}
	}
}
