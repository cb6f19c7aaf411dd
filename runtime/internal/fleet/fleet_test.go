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
	"github.com/sluicehq/sluice/runtime/deploy"
)

// play runs a rollout over 20 hosts, a step each second. Each host applies what it is assigned,
// and then behaves as told. It returns the number of hosts on trial after each change.
func play(t *testing.T, othersAway int, behave func(h *admin.FleetHost, second int)) (r rollout, sizes []int) {
	strategy, err := ParseStrategy("1,10%", "5s", "30s")
	if err != nil {
		t.Fatal(err)
	}
	release := func(version int) Release {
		return Release{Version: version, Agents: []AgentDefinition{{Name: "a", Files: []string{fmt.Sprint(version)}}}}
	}
	r = newRollout(&controller.Deployment{Name: "t", Version: 2, Rollout: string(encode(strategy))}, release(1), release(2))
	now := time.Now()
	clock := newTimers(0, now)
	for second := 0; r.State == Running && second < 300; second++ {
		hosts := make([]admin.FleetHost, 20)
		for i := range hosts {
			h := &hosts[i]
			h.Name, h.State, h.Health, h.LastSeen = fmt.Sprintf("h%02d", i), admin.HostConnected, OK, now
			if i > 0 && second < othersAway {
				h.State = admin.HostDisconnected
			}
			h.Topologies = []admin.HostTopology{{Name: "t", Version: r.assignment(h.Name, new(storedHost)).Version}}
			if r.onTrial(h.Name) {
				behave(h, second)
			}
		}
		if now = now.Add(time.Second); r.advance(r.look(hosts), clock, now) && r.State == Running {
			clock, sizes = newTimers(0, now), append(sizes, len(r.Trials))
		}
	}
	return r, slices.Compact(sizes)
}

func TestARolloutGoesOnOnlyWhileItsHostsAreHealthy(t *testing.T) {
	fails := func(when func(second int) bool) func(*admin.FleetHost, int) {
		return func(h *admin.FleetHost, second int) {
			if h.Name == "h00" && when(second) {
				h.Topologies[0].Failing = "down"
			}
		}
	}
	for name, c := range map[string]struct {
		behave func(*admin.FleetHost, int)
		want   string
	}{
		"healthy":                   {func(*admin.FleetHost, int) {}, "done [1 2 20]"},
		"a hiccup":                  {fails(func(s int) bool { return s < 4 }), "done [1 2 20]"},
		"it freezes":                {func(h *admin.FleetHost, _ int) { h.LastSeen = time.Time{} }, "running [1]"},
		"the first host fails late": {fails(func(s int) bool { return s > 7 }), "rolling-back [1 2]"},
		"a crash loop":              {fails(func(s int) bool { return s%3 == 0 }), "rolling-back [1]"},
		"the host dies":             {func(h *admin.FleetHost, _ int) { h.State = admin.HostDisconnected }, "rolling-back [1]"},
		"it hangs":                  {func(h *admin.FleetHost, _ int) { h.Topologies[0].Version = 1 }, "rolling-back [1]"},
	} {
		if r, sizes := play(t, 0, c.behave); fmt.Sprint(r.State, " ", sizes) != c.want {
			t.Errorf("%s: %s %v, want %s", name, r.State, sizes, c.want)
		}
	}
}

func TestARolloutSkipsNoStageWhileHostsReconnect(t *testing.T) {
	if r, sizes := play(t, 50, func(*admin.FleetHost, int) {}); r.State != Done || !slices.Equal(sizes, []int{1, 2, 20}) {
		t.Errorf("%s after the stages %v, want done after 1, 2 and 20 hosts", r.State, sizes)
	}
}

func TestStagesMustGrow(t *testing.T) {
	for _, stages := range []string{"0", "-1", "x", "1,", "5,2", "50%,10%", "101%", "100%,5"} {
		if _, err := ParseStrategy(stages, "", ""); err == nil {
			t.Errorf("%q is accepted", stages)
		}
	}
}

func TestAHostIsSilentAfterAMinute(t *testing.T) {
	now := time.Now()
	for away, want := range map[time.Duration]string{time.Second: admin.HostDisconnected, SilentAfter: admin.HostSilent} {
		heard, unknown, stored := admin.FleetHost{LastSeen: now.Add(-away)}, admin.FleetHost{}, row[storedHost]{value: new(storedHost)}
		completeHost(&heard, stored, now, now)
		completeHost(&unknown, stored, now.Add(-away), now)
		if heard.State != want || unknown.State != want {
			t.Errorf("after %v: %s, and %s on a new node; want %s", away, heard.State, unknown.State, want)
		}
	}
}

func TestAnAgentCountsItsHostsThatAreAway(t *testing.T) {
	assigned := []Assignment{{Topology: "t", Release: Release{Agents: []AgentDefinition{{Name: "a"}}}}}
	sums := agentSums{}
	sums.add([]Agent{{Topology: "t", Name: "a", Hosts: 1, Condition: Condition{Health: OK}}})
	for i, health := range []string{Warning, Error} {
		sums.addAway(&admin.FleetHost{Name: "h", Health: health}, assigned)
		if a := sums.sorted()[0]; a.Hosts != i+2 || a.FailingHosts != i || a.Health != health {
			t.Errorf("after a host in %s: %d hosts, %d failing, %s", health, a.Hosts, a.FailingHosts, a.Health)
		}
	}
}

func TestAHostGetsNoSecretsOfOtherAgents(t *testing.T) {
	stored := map[string]any{
		"selectors": map[string]string{"web": "role=web", "db": "role!=web"}, "properties": map[string]string{"own": "mine", "ow": "SECRET"},
		"files": []deploy.File{{Name: "t.yaml", Text: "\ufeffversion: 1\r\nagents:\r\n  db: {channels: &c {c: {type: file}}, sinks: {k: {password: SECRET}}}\r\n" +
			"  web: # SECRET\r\n    channels: *c\r\n    sinks: {k: {password: '${sys:own}'}}\r\n"}},
	}
	r, err := ReleaseOf(string(encode(stored)))
	got := string(encode(r.on(&storedHost{Welcome: Welcome{Labels: map[string]string{"role": "web"}}})))
	if err != nil || strings.Contains(got, "SECRET") || !strings.Contains(got, "mine") || !strings.Contains(got, "type: file") {
		t.Errorf("the host gets %s, %v", got, err)
	}
}

func FuzzAReportCanBeSummedAndShown(f *testing.F) {
	f.Add(Frame{JSON: []byte(`{"problems":[{"reason":"\u001b[2J"}],"agents":[{"name":"\u001b","components":[{"category":"sink","inRate":1.7e308}]}]}`)}.Encode())
	f.Fuzz(func(t *testing.T, payload []byte) {
		frame, _ := DecodeFrame(payload)
		r, err := decodeReport(frame.JSON, "h")
		if err != nil {
			return
		}
		sums := agentSums{}
		sums.add(slices.Concat(r.Agents, r.Agents))
		shown := nodeObservation{[]admin.FleetHost{{HostSummary: r.HostSummary}}, sums.sorted(), nil, time.Now()}
		if text := encode(shown); strings.Contains(fmt.Sprint(shown), "\x1b") {
			t.Errorf("an escape gets through: %s", text)
		}
	})
}
