package broker

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestWhatBecomesOfAHeldLog(t *testing.T) {
	var (
		empty   = &LogIs{Held: true}
		partial = &LogIs{Held: true, Term: 2, Index: 5}
		whole   = &LogIs{Held: true, Term: 2, Index: 9, Complete: true}
		voter   = &LogIs{Runs: true, Term: 2, Index: 7, Complete: true}
		learner = &LogIs{Runs: true, Term: 2, Index: 12}
		none    = &LogIs{}
	)
	for name, c := range map[string]struct {
		logs          [3]*LogIs // of n1, which decides, n2 and n3; nil: it is down
		unmoved, asIs bool
		want          verdict
		why           string
	}{
		"a voter runs":                 {logs: [3]*LogIs{whole, voter, nil}, want: rejoin},
		"another replica is down":      {logs: [3]*LogIs{whole, nil, none}, asIs: true, why: "what 2 has"},
		"a former replica is down":     {logs: [3]*LogIs{empty, empty, nil}, why: "what 3 has"},
		"the longest is here":          {logs: [3]*LogIs{whole, partial, none}, want: takeOver},
		"the longest is elsewhere":     {logs: [3]*LogIs{partial, empty, whole}, why: "copy on 3"},
		"a takeover is under way":      {logs: [3]*LogIs{empty, {Runs: true, Complete: true, TakingOver: true}, none}, why: "copy on 2"},
		"a survivor is ahead":          {logs: [3]*LogIs{whole, learner, none}, why: "2 has newer records"},
		"only a part is left":          {logs: [3]*LogIs{partial, empty, none}, why: missing},
		"nothing is left":              {logs: [3]*LogIs{empty, empty, none}, why: missing},
		"an operator accepts that":     {logs: [3]*LogIs{empty, empty, nil}, asIs: true, want: takeOver},
		"it is newer than the backups": {logs: [3]*LogIs{empty, empty, nil}, unmoved: true, want: startEmpty},
	} {
		var nodes []nodeLogs
		for i, log := range c.logs {
			n := nodeLogs{Broker: controller.Broker{Node: int32(i + 1), State: controller.Fenced}}
			if log != nil {
				n.State, n.LogsAre = controller.Alive, LogsAre{Logs: []LogIs{*log}, AsIs: c.asIs}
			}
			nodes = append(nodes, n)
		}
		got := decide(1, &controller.Partition{Replicas: []int32{1, 2}, Moved: !c.unmoved}, nodes, 0)
		if got.verdict != c.want || !strings.Contains(got.why, c.why) {
			t.Errorf("%s: got %+v, want verdict %d because of %q", name, got, c.want, c.why)
		}
	}
}

func TestWhatBecomesOfALostOnlyReplica(t *testing.T) {
	for name, c := range map[string]struct {
		allEmpty, inTier, repaired bool
		want                       verdict
	}{
		"the tier has it":              {true, true, false, takeOver},
		"a repair accepted the loss":   {true, false, true, takeOver},
		"nobody has accepted the loss": {true, false, false, undecided},
		"another node has a part":      {false, true, true, undecided},
	} {
		if got := decideOnlyReplica(c.allEmpty, c.inTier, c.repaired); got.verdict != c.want {
			t.Errorf("%s: got %v, want the verdict %d", name, got, c.want)
		}
	}
}
