package broker

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/supervise"
)

func TestOnlyFailingActorsCostReadinessOrLeadership(t *testing.T) {
	for _, c := range []struct {
		problem          supervise.Problem
		unready, deposed bool
	}{
		{supervise.Problem{Path: "link-sync", Kind: "link-sync", Cause: supervise.Stalled}, false, false},
		{supervise.Problem{Path: "link-sync", Kind: "link-sync", Cause: supervise.Down}, false, false},
		{supervise.Problem{Path: "new", Kind: "new", Cause: supervise.Down, Failed: true}, true, false},
		{supervise.Problem{Path: "agent/a/sink/k", Kind: "sink", Cause: supervise.Down, Failed: true}, false, false},
		{supervise.Problem{Path: "broker/group/1", Kind: "group", Cause: supervise.Stalled}, false, false},
		{supervise.Problem{Path: "broker/group/1", Kind: "group", Cause: supervise.CrashLoop}, false, true},
		{supervise.Problem{Path: "broker/group/1", Kind: "group", Cause: supervise.Down}, true, true},
	} {
		got := ActorProblems([]supervise.Problem{c.problem})
		if len(got) != 1 || got[0].Unready != c.unready || costsLeadership(c.problem) != c.deposed {
			t.Errorf("got %+v, deposed: %v; want %+v", got, costsLeadership(c.problem), c)
		}
	}
}

func TestManyProblemsOfOneKindHideNoOther(t *testing.T) {
	found := slices.Repeat([]supervise.Problem{{Kind: "partition", Cause: supervise.Stalled}}, 10_000)
	got := ActorProblems(append(found, supervise.Problem{Kind: "tier", Cause: supervise.Stalled}))
	if len(got) != 4 || got[2].More != 9997 || got[3].Kind != "tier" {
		t.Errorf("got %+v; want three partitions, 9997 more, and the tier", got)
	}
}
