package rename

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func TestAnInstanceHasStateOfItsOwn(t *testing.T) {
	next := parse("t", "web: r(a)>c,d c>k(t) d>l(u)")
	next.Expand(topologies.Scaled{"web/k": 2})
	r := resolve(t, resolve(t, nil, parse("t", "web: r(a)>c,d c>out(t) d>out-2(u)")).Table, next)
	if got, want := states(r.Topology), "web/k=out web/k-2=out-2_2 web/l=out-2"; got != want {
		t.Errorf("states %q, want %q", got, want)
	}
	if got := r.Table.Agent("web").Component(kinds.Sink, "out-2_2"); got == nil || got.Name != "k-2" {
		t.Errorf("the instance's state belongs to %+v, want k-2", got)
	}
}

func TestTheOldNameLeadsBackToEventsOfAnEarlierRelease(t *testing.T) {
	for _, renamed := range []string{"web: log(a)>c c>out(t)", "x: log(a)>disk disk>out(t)"} {
		first := Table{}.Resolve(parse("t", renamed), nil, Names{"web", "disk"})
		back := first.Table.Resolve(parse("t", web), nil, Names{"web", "disk"})
		if got := states(back.Topology); got != "" || !back.Table.Valid() {
			t.Errorf("after %q: states %q, want none", renamed, got)
		}
	}
}

func TestARenameTogetherWithAnUpgrade(t *testing.T) {
	next := parse("t", "x: log(a)>disk disk>out(t)")
	next.Origin.Files = "/a"
	if r := (Table{}).Resolve(next, nil, Names{"web", "disk"}); !strings.Contains(r.Warnings["agent/x/channel/disk"], "agent web") {
		t.Errorf("unrecognized: warnings %v, want one about agent web", r.Warnings)
	}
	r := Table{}.WithAgentRenamed("web", "x").Resolve(next, nil, Names{"web", "disk"})
	if got := states(r.Topology); got != "x=web" || len(r.Warnings) > 0 {
		t.Errorf("recognized: states %q and warnings %v, want x=web and none", got, r.Warnings)
	}
}

func TestAnUnclearRenameInAReturningAgentIsWarnedOf(t *testing.T) {
	var r Result
	for _, version := range []string{web, "", "web: log(a)>c c>k(u)"} {
		r = resolve(t, r.Table, parse("t", version))
	}
	if r.Warnings["agent/web/channel/disk"] == "" || r.Warnings["agent/web/source/log"] == "" {
		t.Errorf("warnings %v, want them for the channel and the source", r.Warnings)
	}
}
