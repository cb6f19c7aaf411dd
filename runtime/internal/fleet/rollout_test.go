//go:build long

package fleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/verdict"
)

// playFleet runs a rollout with the stages 1 and 100%, a step each second, over the hosts that
// fleetAt names. Each is connected and runs what it is assigned, until behave changes that.
func playFleet(budget verdict.Budget, fleetAt func(second int) (hosts int), behave func(h *admin.FleetHost, onTrial bool)) rollout {
	strategy := Strategy{Stages: []string{"1", "100%"}, Soak: 5 * time.Second, Timeout: 30 * time.Second, Budget: budget}
	release := func(version int) Release {
		return Release{Version: version, Agents: []AgentDefinition{{Name: "a", Files: []string{fmt.Sprint(version)}}}}
	}
	r := newRollout(&controller.Deployment{Name: "t", Version: 2, Rollout: string(encode(strategy))}, release(1), release(2))
	now := time.Unix(1e9, 0)
	clock := newTimers(0, now)
	var joined []time.Time
	for second := 0; r.State == Running && second < 300; second++ {
		for len(joined) < fleetAt(second) {
			joined = append(joined, now)
		}
		hosts := make([]admin.FleetHost, len(joined))
		for i := range hosts {
			h := &hosts[i]
			h.Name, h.State, h.Health, h.LastSeen, h.Joined = fmt.Sprintf("h%03d", i), admin.HostConnected, OK, now, joined[i]
			h.Topologies = []admin.HostTopology{{Name: "t", Version: r.assignment(h.Name, storedOf(h)).Version}}
			behave(h, r.onTrial(h.Name))
		}
		now = now.Add(time.Second)
		if r.advance(r.look(hosts), clock, now) {
			clock = newTimers(0, now)
		}
	}
	return r
}

func TestARolloutGoesPastHostsThatCannotCheckItWithinItsBudget(t *testing.T) {
	leaves := func(h *admin.FleetHost) { h.State, h.Stopping, h.Ephemeral = admin.HostLeft, true, true }
	stops := func(h *admin.FleetHost) { h.State, h.Stopping = admin.HostStopped, true }
	vanishes := func(h *admin.FleetHost) { h.State, h.Ephemeral = admin.HostDisconnected, true }
	failsAsBefore := func(h *admin.FleetHost) { h.Topologies[0].Unchecked = "as before" }
	refusesAsBefore := func(h *admin.FleetHost) {
		h.Topologies[0] = admin.HostTopology{Name: "t", Wanted: 2, Error: "--allow-read", Unchecked: "as before"}
	}
	for name, c := range map[string]struct {
		hosts  int
		budget verdict.Budget
		odd    string // the last digits of those that misbehave once they are on trial
		behave func(*admin.FleetHost)
		want   string
	}{
		"the first host leaves":         {8, "", "0", leaves, "done, 1 skipped"},
		"two are stopped":               {8, "", "37", stops, "done, 2 skipped"},
		"three are stopped":             {8, "", "357", stops, "rolling-back, 3 skipped: 3 hosts cannot check it, and --failure-budget allows 2"},
		"with a larger budget":          {8, "3", "357", stops, "done, 3 skipped"},
		"with none":                     {8, "0", "7", leaves, "rolling-back, 1 skipped"},
		"one fails as before":           {3, "", "2", failsAsBefore, "done, 1 skipped"},
		"one refuses as before":         {3, "", "2", refusesAsBefore, "done, 1 skipped"},
		"the only host fails as before": {1, "100%", "0", failsAsBefore, "rolling-back, 1 skipped: no host can check it"},
		"the only host refuses":         {1, "100%", "0", refusesAsBefore, "rolling-back, 1 skipped: no host can check it"},
		"a spot instance vanishes":      {8, "", "5", vanishes, "done, 1 skipped"},
		"the version may have ended it": {8, "", "01234567", vanishes, "rolling-back, 0 skipped: host h001 is not connected"},
		"the first host vanishes":       {8, "", "0", vanishes, "done, 1 skipped"},
		"it does so without a budget":   {8, "0", "0", vanishes, "rolling-back, 0 skipped: host h000 is not connected"},
		"too many vanish":               {8, "", "357", vanishes, "rolling-back"},
	} {
		r := playFleet(c.budget, func(int) int { return c.hosts }, func(h *admin.FleetHost, onTrial bool) {
			if onTrial && strings.Contains(c.odd, h.Name[3:]) {
				c.behave(h)
			}
		})
		if got := fmt.Sprintf("%s, %d skipped: %s", r.State, r.SkippedHosts, r.Reason); !strings.HasPrefix(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestASkippedFirstHostIsReplacedByOneOther(t *testing.T) {
	r := playFleet("", func(int) int { return 8 }, func(h *admin.FleetHost, onTrial bool) {
		if h.Name == "h000" && onTrial {
			h.State, h.Stopping = admin.HostStopped, true
		} else if onTrial {
			h.Topologies[0].Failing = "down"
		}
	})
	if r.State != RollingBack || !slices.Equal(r.Trials, []string{"h000", "h001"}) {
		t.Errorf("%s after the hosts %v, want a rollback after h000 and h001", r.State, r.Trials)
	}
}

func TestARolloutEndsWhileHostsKeepComingAndGoing(t *testing.T) {
	withoutIt := 0
	r := playFleet("", func(second int) int { return 4 + second }, func(h *admin.FleetHost, _ bool) {
		if h.Name == "h003" {
			h.State = admin.HostDisconnected // as if it were another one each time
		}
		if h.Name >= "h020" && h.Topologies[0].Version != 2 {
			withoutIt++
		}
	})
	if r.State != Done || withoutIt > 0 {
		t.Errorf("%s, and latecomers had the old version %d times; want it done, and never", r.State, withoutIt)
	}
}

func TestEphemeralHostsGetTimeToReturnAfterTheirNodeRestarts(t *testing.T) {
	now := 0
	r := playFleet("", func(second int) int { now = second; return 8 }, func(h *admin.FleetHost, onTrial bool) {
		if onTrial && h.Name >= "h004" && now < 30 {
			h.State, h.Ephemeral = admin.HostDisconnected, true
		}
	})
	if r.State != Done || r.SkippedHosts != 0 {
		t.Errorf("%s with %d skipped: %s; want it done with none", r.State, r.SkippedHosts, r.Reason)
	}
}

func TestARollbackSumsWhatOnlyTheBadVersionFilteredOut(t *testing.T) {
	hosts := make([]admin.FleetHost, 3)
	hosts[0].Filtered = []admin.HostFiltered{{Topology: "t", Version: 2, Events: 30}, {Topology: "other", Version: 2, Events: 500}}
	hosts[1].Filtered = []admin.HostFiltered{{Topology: "t", Version: 2, Events: 4}}
	hosts[2].Filtered = []admin.HostFiltered{{Topology: "t", Version: 1, Events: 600}}
	for name, r := range map[string]rollout{
		"automatic": {FleetRollout: admin.FleetRollout{Topology: "t", Version: 2, Previous: 1, State: RollingBack}},
		"by hand":   {FleetRollout: admin.FleetRollout{Topology: "t", Version: 3, Previous: 2}, Revert: true},
	} {
		if got := r.filteredOn(hosts); got != 34 {
			t.Errorf("%s: got %d events, want 34", name, got)
		}
	}
}
