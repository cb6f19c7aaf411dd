//go:build long

package fleet

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestAnAnnouncedStopIsNotSilence(t *testing.T) {
	now := time.Unix(1e9, 0)
	long := now.Add(-time.Hour)
	stopped := func(held int64) admin.HostSummary {
		return admin.HostSummary{Stopping: true, Ledger: agent.Ledger{Held: held}}
	}
	for name, c := range map[string]struct {
		heard admin.FleetHost
		final *finalReport
		want  string
	}{
		"it has crashed":        {admin.FleetHost{LastSeen: long}, nil, "silent error"},
		"it is stopped":         {admin.FleetHost{LastSeen: long, HostSummary: stopped(0)}, nil, "stopped ok"},
		"with a backlog":        {admin.FleetHost{LastSeen: long, HostSummary: stopped(5)}, nil, "stopped warning"},
		"it has left":           {admin.FleetHost{LastSeen: long, Ephemeral: true, HostSummary: stopped(0)}, nil, "left ok"},
		"events stayed":         {admin.FleetHost{LastSeen: long, Ephemeral: true, HostSummary: stopped(5)}, nil, "left error"},
		"lines were not read":   {admin.FleetHost{LastSeen: long, Ephemeral: true, HostSummary: admin.HostSummary{Stopping: true, UnreadBytes: 9}}, nil, "left error"},
		"the nodes restarted":   {admin.FleetHost{}, &finalReport{long, stopped(5)}, "stopped warning"},
		"it returned, and died": {admin.FleetHost{LastSeen: long.Add(time.Minute)}, &finalReport{long, stopped(0)}, "silent error"},
	} {
		h := c.heard
		completeHost(&h, row[storedHost]{value: &storedHost{Final: c.final}}, long, now)
		if got := h.State + " " + h.Health; got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestTheCountsOfRemovedHostsAreBoundedAndComplete(t *testing.T) {
	const hosts = 10 * maxRecentlyRemoved
	var counts removedCounts
	digest := func(i int) string { return Digest(fmt.Append(nil, i)) }
	for i := range hosts {
		last := admin.FleetHost{LastSeen: time.Unix(1e9, 0), HostSummary: admin.HostSummary{Ledger: agent.Ledger{Received: 10, Delivered: 10}, Topics: map[string]int64{"t": 10}}}
		if i == 0 {
			last.Ledger = agent.Ledger{Received: 17, Delivered: 10, Held: 7}
			last.UnreadBytes = 9
		}
		counts = counts.with(digest(i), last, time.Unix(1e9, 0))
	}
	sum := func() admin.RemovedHosts {
		all := counts.Older
		for _, h := range counts.Recent {
			addRemoved(&all, h.sum())
		}
		return all
	}
	want := agent.Ledger{Received: 10*hosts + 7, Delivered: 10 * hosts, Unaccounted: 7}
	if all := sum(); len(counts.Recent) != maxRecentlyRemoved || all.Hosts != hosts || all.Stayed != 7 || all.UnreadBytes != 9 || all.Ledger != want || all.Topics["t"] != 10*hosts {
		t.Errorf("%d are kept apart, and the sum is %+v; want the ledger %+v", len(counts.Recent), all, want)
	}
	counts, found := counts.without([]string{"", digest(0)})
	if all := sum(); !found || all.Hosts != hosts-1 || all.Stayed != 0 {
		t.Errorf("after the host with events has returned: %+v", all)
	}
}

func TestOnlyATokenWithAHostsRightsReplacesIt(t *testing.T) {
	s, _ := newService(t)
	web := admin.JoinTokenRequest{Labels: map[string]string{"role": "web"}}
	first := enroll(t, s, "h", web)
	for name, c := range map[string]struct {
		token admin.JoinTokenRequest
		want  string
	}{
		"other labels":      {admin.JoinTokenRequest{Labels: map[string]string{"role": "db"}}, "another host has joined"},
		"another principal": {admin.JoinTokenRequest{Principal: "User:x"}, "another host has joined"},
		"the same rights":   {web, "<nil>"},
	} {
		token, err := s.CreateToken(t.Context(), c.token, "")
		must(t, err)
		h, _, err := s.enroll(t.Context(), login{name: "h", secret: name, token: token.Token}, Hello{}, admin.FleetHost{})
		if !strings.Contains(fmt.Sprint(err), c.want) || err == nil && h.FirstProducer == first.FirstProducer {
			t.Errorf("%s: %+v, %v; want %s, and new producer ids", name, h, err, c.want)
		}
	}
	if removed := s.removedHosts(s.image()); removed.Hosts != 1 {
		t.Errorf("%d hosts count as removed, want the one that was replaced", removed.Hosts)
	}
}

func TestNoTwoHostsShareASecret(t *testing.T) {
	s, _ := newService(t)
	first := enroll(t, s, "old", admin.JoinTokenRequest{})
	if _, _, err := s.enroll(t.Context(), login{name: "new", secret: "old"}, Hello{}, admin.FleetHost{}); !IsRefusal(err) {
		t.Errorf("a rename without a token: %v, want a refusal", err)
	}
	token, err := s.CreateToken(t.Context(), admin.JoinTokenRequest{}, "")
	must(t, err)
	h, _, err := s.enroll(t.Context(), login{name: "new", secret: "old", token: token.Token}, Hello{}, admin.FleetHost{})
	must(t, err)
	if s.Has("old") || h.FirstProducer != first.FirstProducer || h.Principal != "User:host-new" || s.removedHosts(s.image()).Hosts != 0 {
		t.Errorf("the renamed host is %+v, and the old name is there: %t; want one host with its producer ids", h, s.Has("old"))
	}
}

func TestTheFirstTokensMayBeCreatedAtOnce(t *testing.T) {
	s, _ := newService(t)
	pins := make([]string, 4)
	var all sync.WaitGroup
	for i := range pins {
		all.Go(func() {
			created, err := s.CreateToken(t.Context(), admin.JoinTokenRequest{}, "")
			token, _ := ParseToken(created.Token)
			if pins[i] = token.Pin; err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if len(slices.Compact(pins)) != 1 {
		t.Errorf("the tokens are for different certificates: %q", pins)
	}
}

func TestAPlanAsksHostsOfEachPolicyFirst(t *testing.T) {
	hosts := make([]admin.FleetHost, 1000)
	for i := range hosts {
		hosts[i] = admin.FleetHost{Name: fmt.Sprintf("h%03d", i), State: admin.HostConnected}
	}
	hosts[900].Policy, hosts[800].Labels, hosts[0].State = "odd", map[string]string{"dc": "fra"}, admin.HostStopped
	var names []string
	for _, h := range sample(hosts, 4) {
		names = append(names, h.Name)
	}
	if got := strings.Join(names, " "); got != "h001 h900 h800 h002" {
		t.Errorf("it asks %s", got)
	}
}
