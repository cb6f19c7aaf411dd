package broker

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/internal/health"
)

func TestOnlyFailingActorsCostReadinessOrLeadership(t *testing.T) {
	for _, c := range []struct {
		problem          health.NodeProblem
		unready, deposed bool
	}{
		{health.NodeProblem{Actor: "link-sync", Kind: "link-sync", Cause: health.Stalled}, false, false},
		{health.NodeProblem{Actor: "link-sync", Kind: "link-sync", Cause: health.ActorDown}, false, false},
		{health.NodeProblem{Actor: "new", Kind: "new", Cause: health.ActorDown, Failed: true, NeedsRestart: true}, true, false},
		{health.NodeProblem{Actor: "agent/a/sink/k", Kind: "sink", Cause: health.ActorDown, Failed: true, NeedsRestart: true}, false, false},
		{health.NodeProblem{Actor: "broker/group/1", Kind: "group", Cause: health.Stalled}, false, false},
		{health.NodeProblem{Actor: "broker/group/1", Kind: "group", Cause: health.ActorCrashLoop}, false, true},
		{health.NodeProblem{Actor: "broker/group/1", Kind: "group", Cause: health.ActorDown}, true, true},
	} {
		got := ActorProblems([]health.NodeProblem{c.problem})
		if len(got) != 1 || got[0].Unready != c.unready || costsLeadership(c.problem) != c.deposed {
			t.Errorf("got %+v, deposed: %v; want %+v", got, costsLeadership(c.problem), c)
		}
	}
}

func TestManyProblemsOfOneKindHideNoOther(t *testing.T) {
	found := slices.Repeat([]health.NodeProblem{{Kind: "partition", Cause: health.Stalled}}, 10_000)
	got := ActorProblems(append(found, health.NodeProblem{Kind: "tier", Cause: health.Stalled}))
	if len(got) != 4 || got[2].More != 9997 || got[3].Kind != "tier" {
		t.Errorf("got %+v; want three partitions, 9997 more, and the tier", got)
	}
}

// A peer that missed a field would take a node with a failed actor for a healthy one.
func TestAProblemKeepsTheNamesThatPeersRead(t *testing.T) {
	const want = `{"Cause":"stalled","Text":"t","More":2,"Unready":true,"Actor":"a","Kind":"k","Subject":"s","Failed":true,"Background":true,"NeedsRestart":true}`
	got, err := json.Marshal(health.NodeProblem{
		Cause: health.Stalled, Text: "t", More: 2, Unready: true, Actor: "a", Kind: "k", Subject: "s", Failed: true, Background: true, NeedsRestart: true,
	})
	if err != nil || string(got) != want {
		t.Errorf("got %s and %v, want %s", got, err, want)
	}
}
