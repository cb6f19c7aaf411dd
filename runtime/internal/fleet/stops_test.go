//go:build long

package fleet

import (
	"errors"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/runtime/admin"
)

// draining is the report of a host that has announced its stop, and delivered so many records.
func draining(records int64) admin.HostSummary {
	return admin.HostSummary{Stopping: true, Topics: map[string]int64{"logs": records}, Topologies: []admin.HostTopology{{Name: "web"}}}
}

// drainingSession is one of the host "spot".
func drainingSession(records int64, heard time.Time) *session {
	return &session{
		login: login{name: "spot", secret: "spot"}, reports: rate.NewLimiter(rate.Inf, 0),
		report: &Report{HostSummary: draining(records)}, heard: heard,
	}
}

func TestAFinalReportCountsAfterItsNodeHasDied(t *testing.T) {
	for _, skew := range []time.Duration{-time.Minute, time.Minute} {
		s, _ := newService(t)
		enroll(t, s, "spot", admin.JoinTokenRequest{Ephemeral: true})
		s.observer.last.hosts = map[string]admin.FleetHost{"spot": {Name: "spot", LastSeen: time.Now(), HostSummary: draining(10)}}
		g := &gateway{Registry: s.Registry}
		must(t, g.storeFinalReport(t.Context(), drainingSession(141, time.Now().Add(skew))))
		must(t, s.Remove(t.Context(), "spot"))
		if got := s.removedHosts(s.image()).Topics["logs"]; got != 141 {
			t.Errorf("with a clock skew of %v the ledger has %d records, want 141", skew, got)
		}
	}
}

func TestAFinalReportKeepsItsDetailsWhileANodeHasThem(t *testing.T) {
	now := time.Unix(1e9, 0)
	final := finalReport{now, countsOf(draining(141))}
	if final.replaces(&admin.FleetHost{LastSeen: now.Add(-time.Millisecond), HostSummary: draining(141)}) {
		t.Error("the stored counts replace the whole report")
	}
}

func TestANodeThatReturnsKeepsALaterFinalReport(t *testing.T) {
	s, _ := newService(t)
	host := enroll(t, s, "spot", admin.JoinTokenRequest{Ephemeral: true})
	g, now := &gateway{Registry: s.Registry}, time.Now()
	must(t, g.storeFinalReport(t.Context(), drainingSession(141, now)))

	earlier := drainingSession(10, now.Add(-time.Minute))
	g.node.Current = func() bool { return false }
	if _, err := g.report(earlier, &member{storedHost: host}, encode(earlier.report)); !errors.Is(err, errNotServing) {
		t.Errorf("a report that has waited in the socket: %v, want %v", err, errNotServing)
	}
	earlier.close()
	must(t, g.updateFinalReports(t.Context(), []*session{earlier}, false))
	if got := s.hosts.get(s.image(), "spot").value.Final.Topics["logs"]; got != 141 {
		t.Errorf("the final report has %d records, want 141", got)
	}
}

func TestAHostLearnsThatItsFinalReportIsNotStored(t *testing.T) {
	s, _ := newService(t)
	enroll(t, s, "spot", admin.JoinTokenRequest{Ephemeral: true})
	must(t, s.Remove(t.Context(), "spot"))
	g := &gateway{Registry: s.Registry}
	if g.storeFinalReport(t.Context(), drainingSession(141, time.Now())) == nil {
		t.Error("the report of a removed host is acknowledged")
	}
}
