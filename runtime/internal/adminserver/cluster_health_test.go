package adminserver

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/registry/hosted"
)

func TestOnlyTroubleOfTheServingActorsDelaysTheNextStop(t *testing.T) {
	for problem, delays := range map[health.Problem]bool{
		{Cause: "slow_disk", Blocks: true}:                              true,
		{Cause: "damaged_replica"}:                                      true,
		{Cause: "broken_link"}:                                          true,
		{Cause: "stalled", Actor: "broker/group/3"}:                     true,
		{Cause: "stalled", Actor: hosted.ActorName}:                     true,
		{Cause: "actor_crash_loop", Actor: "broker"}:                    true,
		{Cause: "actor_down", Actor: "tier", Blocks: true}:              true,
		{Cause: "stalled", Actor: "tier"}:                               false,
		{Cause: "stalled", Actor: "link-fetcher"}:                       false,
		{Cause: "actor_crash_loop", Actor: "agent/a/sink/k"}:            false,
		{Cause: "stalled", Actor: "broker/topic/t/0", Background: true}: false,
	} {
		s := admin.ClusterStatus{Nodes: []admin.ClusterNode{{Name: "n1", Reached: true, Problems: []health.Problem{problem}}}}
		if got := s.StopBlockers(); len(got) > 0 != delays || len(s.Problems()) != 1 {
			t.Errorf("%+v: blockers %q of the problems %q; want one problem, which delays: %v", problem, got, s.Problems(), delays)
		}
	}
}

func TestLivenessFailsOnlyIfARestartWouldHelp(t *testing.T) {
	for problem, want := range map[health.Problem]int{
		{Cause: "slow_disk", Blocks: true}:        http.StatusOK,
		{Cause: "actor_down", NeedsRestart: true}: http.StatusServiceUnavailable,
	} {
		s, got := &Server{o: Options{Reporter: fakeReporter{problems: []health.Problem{problem}}}}, httptest.NewRecorder()
		if s.livez(got, nil); got.Code != want {
			t.Errorf("%+v: /livez answers %d, want %d", problem, got.Code, want)
		}
	}
}
