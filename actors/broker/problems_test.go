package broker

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/health"
)

func TestOnlyFailingActorsCostReadinessOrLeadership(t *testing.T) {
	for _, c := range []struct {
		problem          health.Problem
		unready, deposed bool
	}{
		{health.Problem{Actor: "link-sync", Kind: "link-sync", Cause: health.Stalled}, false, false},
		{health.Problem{Actor: "link-sync", Kind: "link-sync", Cause: health.ActorDown}, false, false},
		{health.Problem{Actor: "new", Kind: "new", Cause: health.ActorDown, Failed: true, NeedsRestart: true}, true, false},
		{health.Problem{Actor: "agent/a/sink/k", Kind: "sink", Cause: health.ActorDown, Failed: true, NeedsRestart: true}, false, false},
		{health.Problem{Actor: "broker/group/1", Kind: "group", Cause: health.Stalled}, false, false},
		{health.Problem{Actor: "broker/group/1", Kind: "group", Cause: health.ActorCrashLoop}, false, true},
		{health.Problem{Actor: "broker/group/1", Kind: "group", Cause: health.ActorDown}, true, true},
	} {
		got := ActorProblems([]health.Problem{c.problem})
		if len(got) != 1 || got[0].Blocks != c.unready || costsLeadership(c.problem) != c.deposed {
			t.Errorf("got %+v, deposed: %v; want %+v", got, costsLeadership(c.problem), c)
		}
	}
}

func TestManyProblemsOfOneKindHideNoOther(t *testing.T) {
	found := slices.Repeat([]health.Problem{{Kind: "partition", Cause: health.Stalled}}, 10_000)
	got := ActorProblems(append(found, health.Problem{Kind: "tier", Cause: health.Stalled}))
	if len(got) != 4 || got[2].More != 9997 || got[3].Kind != "tier" {
		t.Errorf("got %+v; want three partitions, 9997 more, and the tier", got)
	}
}

// A peer that missed a field would take a node with a failed actor for a healthy one.
func TestAProblemKeepsTheNamesThatPeersAndUsersRead(t *testing.T) {
	const (
		wire = `"Problems":[{"Cause":"stalled","Text":"t","More":2,"Unready":true,"Actor":"a","Kind":"k","Subject":"s","Failed":true,"Background":true,"NeedsRestart":true}]`
		api  = `[{"cause":"stalled","text":"t","blocks":true,"actor":"a","subject":"s","background":true,"needsRestart":true},{"cause":"","text":"","blocks":false}]`
	)
	p := health.Problem{
		Cause: health.Stalled, Reason: "t", More: 2, Blocks: true, Actor: "a", Kind: "k", Subject: "s", Failed: true, Background: true, NeedsRestart: true,
	}
	for want, problems := range map[string][]health.Problem{wire: {p}, `"Problems":null`: nil} {
		if sent, err := json.Marshal(HealthReport{Problems: problems}); err != nil || !strings.Contains(string(sent), want) {
			t.Errorf("sent %s and %v, want %s in it", sent, err, want)
		}
		var heard HealthReport
		if err := json.Unmarshal([]byte("{"+want+"}"), &heard); err != nil || !slices.Equal(heard.Problems, problems) {
			t.Errorf("read %s as %+v and %v, want %+v", want, heard.Problems, err, problems)
		}
	}
	p.Since = time.Unix(1, 0)
	if got, err := json.Marshal([]health.Problem{p, {}}); err != nil || string(got) != api {
		t.Errorf("the admin API answers %s and %v, want %s", got, err, api)
	}
}
