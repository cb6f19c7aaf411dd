package daemon

import (
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAChannelThatDoesNotAnswerIsNotReportedAsEmpty(t *testing.T) {
	empty := agent.ChannelStatus{Part: agent.Part{Name: "c1"}}
	filled := agent.ChannelStatus{Part: agent.Part{Name: "c2"}, Size: 3}
	silent := agent.ChannelStatus{Part: agent.Part{Name: "c3"}, Stale: true, Uncounted: true}
	busy := agent.ChannelStatus{Part: agent.Part{Name: "c4"}, Stale: true, Size: 2}
	for want, channels := range map[string][]agent.ChannelStatus{
		"no events held":                        {empty},
		"3 events held in c2":                   {empty, filled},
		"2 events held in c4":                   {empty, busy},
		"no count from c3":                      {empty, silent},
		"3 events held in c2; no count from c3": {filled, silent},
	} {
		if got := backlog(admin.Status{Agents: []agent.Status{{Channels: channels}}}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
