//go:build long

package clusterstate

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/timeseries"
)

func TestHistorySumsTheLastHourOfTheNodesThatAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := stateCluster(t, 3)
		var record []func()
		for _, n := range nodes {
			recorder, sampler := NewRecorder(), n.Sampler()
			record = append(record, func() { recorder.Record(time.Now(), sampler.Sample(nil)) })
			n.peers.Serve(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_ = json.NewEncoder(w).Encode(recorder.Local(r.URL.Query().Get("of")))
			}), slog.New(slog.DiscardHandler))
		}
		for range timeseries.SamplesMax + 10 {
			time.Sleep(timeseries.Interval)
			for _, fn := range record {
				fn()
			}
		}
		time.Sleep(sampleDelay)
		nodes[2].hung.Store(true)
		h := GatherHistory(t.Context(), nodes[0].peers, definitionID("", "agent/a/source/r"))
		wrong := func(s HistorySample) bool { return s.In != 200 }
		if len(h.Samples) != 240 || slices.ContainsFunc(h.Samples, wrong) || !slices.Equal(h.Unreachable, []string{"n3"}) {
			t.Errorf("got %+v, want 240 samples of 200 events a second, and n3 missing", h)
		}
	})
}

func TestHistoryOfManyTopicsIsBoundedAndDisplacesNothingElse(t *testing.T) {
	r, stats := NewRecorder(), map[string]Figures{nodeID("n1"): {}}
	for i := range 2 * seriesMax {
		stats[topicID(fmt.Sprint(i))] = Figures{}
	}
	if r.Record(time.Now(), stats); len(r.topics) != seriesMax || len(r.Local(nodeID("n1")).Samples) != 1 {
		t.Errorf("it holds %d topics and %d other series", len(r.topics), len(r.others))
	}
}
