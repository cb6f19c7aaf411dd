//go:build long

package fleet

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

func TestOnlyWhatTheClusterHasLostKeepsAHost(t *testing.T) {
	at := func(version int, ms int64) Origin { return Origin{version, "c", ms} }
	state := topologyState{cluster: "c", sinceMs: 1000, unfinished: 7,
		history: []*controller.Deployment{{Version: 5, At: 55}, {Version: 6, At: 50}, {Version: 7, At: 70}}}
	for name, c := range map[string]struct {
		have LastGood
		next Origin
		want bool
	}{
		"the same":                        {LastGood{Origin: at(6, 50)}, at(6, 50), false},
		"the clock was set back":          {LastGood{Origin: at(5, 55)}, at(6, 50), false},
		"older than the history":          {LastGood{Origin: at(1, 10)}, Origin{}, false},
		"a failed first trial":            {LastGood{Origin: at(7, 70), Trial: true}, Origin{}, false},
		"the end of its rollout is lost":  {LastGood{Origin: at(7, 70)}, at(6, 50), true},
		"a lost version":                  {LastGood{Origin: at(8, 80)}, at(7, 70), true},
		"a lost version with that number": {LastGood{Origin: at(7, 80)}, at(7, 70), true},
		"deployed since, on a snapshot":   {LastGood{Origin: at(9, 80)}, at(8, 90), false},
		"deployed since, by a slow clock": {LastGood{Origin: at(9, 5000)}, at(8, 1001), false},
		"an earlier release":              {LastGood{Origin: Origin{Version: 8}}, at(7, 70), true},
		"moved from another cluster":      {LastGood{Origin: Origin{8, "other", 80}}, at(7, 70), false},
	} {
		if got := state.reverts(c.have, c.next); got != c.want {
			t.Errorf("%s: kept %t, want %t", name, got, c.want)
		}
	}
}

func TestAHostKeepsATopologyThatTheClusterDoesNotHave(t *testing.T) {
	orders := func(r *Report) Orders {
		o := Orders{Assigned: "@", Topologies: []Assignment{{Topology: "other"}}}
		keepNewer(&o, r, func(string) topologyState { return topologyState{} })
		return o
	}
	r := Report{LastGood: map[string]LastGood{"lost": {Origin: Origin{Version: 1}}, "gone": {Origin: Origin{Version: 2}, Stopped: true}}}
	if o := orders(&r); len(o.Topologies) != 2 || !o.Topologies[1].Keep || len(o.Warnings) != 1 || len(r.Skips) > 0 {
		t.Errorf("orders %+v, skipping %q", o, r.Skips)
	}
}

func TestALostHostReturnsAndARemovedOneDoesNot(t *testing.T) {
	created, digest := time.Unix(1e9, 0), Digest([]byte("secret"))
	later := created.Add(time.Hour)
	all, upgraded := removals{RemovalsSince: created}, removals{RemovalsSince: later}
	overflowed := all.with(digest, later)
	for i := range maxRemovals {
		overflowed = overflowed.with(Digest(fmt.Append(nil, i)), later)
	}
	for name, c := range map[string]struct {
		token removals
		host  Membership
		want  error
	}{
		"lost":                      {all, Membership{}, nil},
		"removed":                   {all.with(digest, later), Membership{}, ErrRemoved},
		"its removal is lost":       {all, Membership{Removed: true}, ErrRemoved},
		"removed long ago":          {overflowed, Membership{Joined: created}, ErrUnknownHost},
		"during an upgrade":         {removals{}, Membership{Joined: later}, ErrUnknownHost},
		"joined before the upgrade": {upgraded, Membership{Joined: created}, ErrUnknownHost},
		"joined after the upgrade":  {upgraded, Membership{Joined: later}, nil},
	} {
		token := storedToken{JoinToken: admin.JoinToken{Created: created}, removals: c.token}
		if err := token.checkReturn(digest, Hello{Membership: c.host}); !errors.Is(err, c.want) {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
	}
}

func TestAHostGoesBackAGenerationOnlyWithANewToken(t *testing.T) {
	now := time.Unix(1e9, 0)
	older, newer := Generation{Cluster: "c"}, Generation{"c", lineage.Generation{Began: now}}
	must(t, checkGeneration(newer, older, nil))
	must(t, checkGeneration(Generation{Cluster: "other"}, newer, nil))
	must(t, checkGeneration(older, newer, &storedToken{JoinToken: admin.JoinToken{Created: now.Add(time.Second)}}))
	if checkGeneration(older, newer, new(storedToken)) == nil {
		t.Error("the older generation takes the host")
	}
}

func TestAStandbyServesOnlyHostsOfItsOwn(t *testing.T) {
	for state, want := range map[linkapi.State][2]bool{linkapi.Mirroring: {false, true}, linkapi.Sealing: {true, true}, linkapi.Promoted: {false, false}} {
		l := linkmeta.Link{LinkSettings: linkapi.LinkSettings{Standby: true}, State: state}
		if got := [2]bool{awaitsFailover(l, lineage.Unrelated), awaitsFailover(l, lineage.Same)}; got != want {
			t.Errorf("%s: a new standby and an old primary wait: %v, want %v", state, got, want)
		}
	}
}

func TestARehearsalGivesNoOrdersAndTakesNoRecords(t *testing.T) {
	s, b := newService(t)
	host := &session{reports: rate.NewLimiter(rate.Inf, 0)}
	host.member.Store(&member{storedHost: enroll(t, s, "h", admin.JoinTokenRequest{})})
	must(t, b.Catalog.Controller().SetFence(t.Context(), lineage.Fence{Kind: lineage.Rehearsal}))
	_, report := s.gateway.report(host, host.member.Load(), []byte("{}"))
	_, write := s.gateway.serve(host, Frame{Op: OpAppend})
	for _, err := range []error{report, write} {
		if !strings.Contains(fmt.Sprint(err), "fenced") || IsRefusal(err) { // a refusal would make dead letters
			t.Errorf("a call ends with %v", err)
		}
	}
}

func TestRefusedHostsAreNamedForAMinute(t *testing.T) {
	var r refusals
	now := time.Unix(1e9, 0)
	for i := range 2 * maxRefusals {
		r.note(login{name: fmt.Sprint("h", i)}, "", now)
	}
	if first, later := len(r.list(now)), len(r.list(now.Add(SilentAfter))); first != maxRefusals || later != 0 {
		t.Errorf("%d are named, and %d a minute later", first, later)
	}
}
