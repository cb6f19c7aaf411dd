//go:build long

package groups

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/timeseries"
)

func TestHistoryKeepsAnHourAndForgetsGroupsThatAreGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		var h History
		go h.Run(t.Context(), func(context.Context) []broker.GroupLag {
			lags := []broker.GroupLag{{Group: "stuck", Records: 7, Since: start.UnixMilli()}}
			if time.Since(start) <= time.Minute {
				lags = append(lags, broker.GroupLag{Group: "brief", Since: start.Add(time.Hour).UnixMilli()})
			}
			return lags
		})
		time.Sleep(30 * time.Minute)
		if got := h.samples("brief"); len(got) != 4 || got[3] != (LagSample{Time: start.Unix() + 60}) {
			t.Errorf("a group that left after a minute has %v", got)
		}
		time.Sleep(90*time.Minute + time.Second)
		got := h.samples("stuck")
		if len(got) != 240 || got[0] != (LagSample{start.Unix() + 3615, 7, 3615}) || got[239] != (LagSample{start.Unix() + 7200, 7, 7200}) {
			t.Errorf("%d samples from %v to %v", len(got), got[0], got[len(got)-1])
		}
		if len(h.series) != 1 || cap(h.series["stuck"]) != timeseries.SamplesMax {
			t.Errorf("it holds %d groups, and room for %d samples", len(h.series), cap(h.series["stuck"]))
		}
	})
}

func TestHistoryEvictsGoneGroupsFirst(t *testing.T) {
	var h History
	now := time.Unix(1e9, 0)
	h.record(now, []broker.GroupLag{{Group: "gone"}, {Group: "steady"}})
	lags := []broker.GroupLag{{Group: "steady"}}
	for i := range historyGroupsMax {
		lags = append(lags, broker.GroupLag{Group: fmt.Sprint(i)})
	}
	h.record(now.Add(timeseries.Interval), lags)
	if len(h.series) != historyGroupsMax || len(h.samples("gone")) != 0 || len(h.samples("steady")) != 2 {
		t.Errorf("%d groups; gone has %v, steady %v", len(h.series), h.samples("gone"), h.samples("steady"))
	}
}

func TestHistoryStaysOrderedWhenTheClockIsSetBack(t *testing.T) {
	var h History
	for _, seconds := range []int64{1500, 1515, 1530, 1515} {
		h.record(time.Unix(seconds, 0), []broker.GroupLag{{Group: "g"}})
	}
	if got := h.samples("g"); !slices.Equal(got, []LagSample{{Time: 1500}, {Time: 1515}}) {
		t.Errorf("got %v", got)
	}
}

func TestMergeJoinsTheSeriesOfTwoCoordinators(t *testing.T) {
	got := merge([]LagSample{{30, 2, 1}, {45, 3, 1}}, nil, []LagSample{{15, 5, 4}, {30, 9, 19}})
	if want := []LagSample{{15, 5, 4}, {30, 2, 1}, {45, 3, 1}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func BenchmarkHistoryRecord1000Groups(b *testing.B) {
	var h History
	lags := make([]broker.GroupLag, 1000)
	for i := range lags {
		lags[i].Group = fmt.Sprint("group-", i)
	}
	for now := time.Now(); b.Loop(); now = now.Add(timeseries.Interval) {
		h.record(now, lags)
	}
}
