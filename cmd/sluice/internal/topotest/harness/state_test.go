package harness

import (
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestALogChannelOwesWhatNoNodeHasTakenWhateverItsSize(t *testing.T) {
	node := func(put, taken int64, sinks ...agent.SinkStatus) admin.Status {
		c := agent.ChannelStatus{Part: agent.Part{Name: "c", Kind: "log"}, PutSuccess: put, TakeSuccess: taken}
		return admin.Status{Agents: []agent.Status{{Name: "a", Channels: []agent.ChannelStatus{c}, Sinks: sinks}}}
	}
	sink := agent.SinkStatus{Channel: "c"}
	for name, c := range map[string]struct {
		nodes []admin.Status
		want  bool
	}{
		"not taken":             {[]admin.Status{node(4, 0, sink)}, true},
		"taken on another node": {[]admin.Status{node(4, 1, sink), node(0, 3, sink)}, false},
		"without a sink":        {[]admin.Status{node(4, 0)}, false},
	} {
		if got := (&State{Nodes: c.nodes}).logChannelsOwe(); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
