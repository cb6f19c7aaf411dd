//go:build long

package fleet

import (
	"reflect"
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestStatsCountWaitingEventsOfAllHostsAndGaugesOfConnectedOnes(t *testing.T) {
	host := func(state string, held, unaccounted, unread int64, stats admin.HostStats) admin.FleetHost {
		ledger := agent.Ledger{Held: held, Unaccounted: unaccounted}
		return admin.FleetHost{State: state, HostSummary: admin.HostSummary{Ledger: ledger, Stranded: 1, DeadLetters: 2, UnreadBytes: unread, HostStats: stats}}
	}
	restarted := []string{CauseRestarted}
	got := StatsOf(&admin.Fleet{
		Hosts: []admin.FleetHost{
			host(admin.HostConnected, 5, 3, 10, admin.HostStats{Fill: 0.5, DiskUsed: 0.2, Causes: restarted}),
			host(admin.HostConnected, 5, -3, 20, admin.HostStats{OldestSeconds: 7, Causes: restarted}),
			host(admin.HostSilent, 5, 0, 400, admin.HostStats{Fill: 1, Causes: restarted}),
			host(admin.HostStopped, 60, 0, 0, admin.HostStats{DiskUsed: 1}),
			host(admin.HostLeft, 700, 0, 5000, admin.HostStats{}),
		},
		Removed: admin.RemovedHosts{Stayed: 100, Ledger: agent.Ledger{Unaccounted: 101}},
	})
	want := Stats{
		DeadLetters: 10, UnreadBytes: 5430, UnreadOnLeft: 5000, Undeployed: 3, OnStopped: 60, OnLeft: 700, Unaccounted: 7, MaxUnreadBytes: 20,
		Worst:  admin.HostStats{Fill: 0.5, OldestSeconds: 7, DiskUsed: 0.2},
		Causes: map[string]int{CauseRestarted: 2},
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestTheStatsOfAReportAreBounded(t *testing.T) {
	for text, want := range map[string]admin.HostStats{
		`{"unreadBytes":-5,"fill":7,"diskUsed":-1,"causes":["mine","restarted","restarted"]}`: {Fill: 1, Causes: []string{CauseRestarted}},
		`{"fill":0.9,"oldestSeconds":30}`: {Fill: 0.9, OldestSeconds: 30},
	} {
		if r, err := decodeReport([]byte(text), "h"); err != nil || r.UnreadBytes != 0 || !reflect.DeepEqual(r.HostStats, want) {
			t.Errorf("%s: got %+v, %v; want %+v", text, r.HostStats, err, want)
		}
	}
}
