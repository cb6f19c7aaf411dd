package adminserver_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver"
)

func TestFlumesMonitoringShowsWhatAJavaPluginCounts(t *testing.T) {
	got := adminserver.FlumeValues(admin.Status{Agents: []agent.Status{{Name: "a", Sinks: []agent.SinkStatus{{
		Part: agent.Part{Name: "k"}, Counts: agent.SinkCounts{EventDrainSuccess: 7},
		JavaCounters: map[string]map[string]string{
			"SINK.k":      {"EventWriteFail": "2", "EventDrainSuccessCount": "0", "RollbackCount": "3"},
			"OTHER.cache": {"Hits": "4"},
			"bare":        {"Open": "true"},
		},
	}}}}})
	for name, want := range map[string]string{
		"SINK.k.EventWriteFail": "2", "SINK.k.EventDrainSuccessCount": "7", "SINK.k.RollbackCount": "3",
		"OTHER.cache.Hits": "4", "OTHER.cache.Type": "OTHER", "bare.Open": "true",
	} {
		if got[name] != want {
			t.Errorf("%s is %q, want %q", name, got[name], want)
		}
	}
}
