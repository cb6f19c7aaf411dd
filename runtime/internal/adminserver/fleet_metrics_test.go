package adminserver

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// scrapeFleet returns the samples of a fleet with n connected hosts, and one that has left.
func scrapeFleet(n int) (samples []string) {
	f := admin.Fleet{Totals: admin.FleetTotals{Hosts: n + 1, Connected: n, Left: 1}, Removed: admin.RemovedHosts{Hosts: 2, Stayed: 30, DeadLetters: 4}}
	for i := range n {
		stats := admin.HostStats{Fill: 0.9, Causes: []string{fleet.CauseDeadLetterQueueFull}}
		f.Hosts = append(f.Hosts, admin.FleetHost{Name: fmt.Sprint(i), State: admin.HostConnected, HostSummary: admin.HostSummary{DeadLetters: 2, Stranded: 3, UnreadBytes: 100, HostStats: stats}})
	}
	left := admin.FleetHost{State: admin.HostLeft}
	left.Ledger.Held = 77
	f.Hosts = append(f.Hosts, left)
	r := prometheus.NewRegistry()
	r.MustRegister(prometheus.CollectorFunc(func(to chan<- prometheus.Metric) { meter{to: to}.fleet(&f) }))
	w := httptest.NewRecorder()
	promhttp.HandlerFor(r, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	return slices.DeleteFunc(strings.Split(w.Body.String(), "\n"), func(line string) bool { return strings.HasPrefix(line, "#") })
}

func TestTheFleetsMetricsDoNotGrowWithItsHosts(t *testing.T) {
	samples := scrapeFleet(4999)
	if few := scrapeFleet(1); len(samples) != len(few) {
		t.Errorf("%d series for 5,000 hosts, and %d for two", len(samples), len(few))
	}
	for _, want := range []string{
		`sluice_fleet_hosts{state="disconnected"} 0`,
		`sluice_fleet_hosts{state="left"} 1`,
		`sluice_fleet_dead_letter_queue_events 9998`,
		`sluice_fleet_stranded_events{cause="undeployed"} 14997`,
		`sluice_fleet_stranded_events{cause="left"} 77`,
		`sluice_fleet_unread_bytes 499900`,
		`sluice_fleet_max_unread_bytes 100`,
		`sluice_fleet_max_channel_fill_ratio 0.9`,
		`sluice_fleet_problem_hosts{cause="dead_letter_queue_full"} 4999`,
		`sluice_fleet_removed_events 34`,
	} {
		if !slices.Contains(samples, want) {
			t.Errorf("no %s in %q", want, samples)
		}
	}
}

func TestAHostReportsWhatWouldRaiseANodesAlerts(t *testing.T) {
	var healthy, sick fleet.Report
	addHostStats(&healthy, admin.Status{Store: admin.StoreStatus{Writable: true}}, admin.NodeState{DiskFree: 75, DiskTotal: 100})
	addHostStats(&sick, admin.Status{
		DeadLetterQueues: []admin.DeadLetterQueue{{}, {Full: true}},
		Deployed:         []deploy.Deployed{{ReloadError: "bad"}},
		Audit:            &admin.AuditStatus{Failure: "no space"},
	}, admin.NodeState{DiskTotal: 100})
	got := fmt.Sprint(healthy.DiskUsed, healthy.Causes, sick.DiskUsed, sick.Causes)
	if want := "0.25 [] 1 [store_not_writable dead_letter_queue_full reload_rejected audit_log_failing]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
