package requeststats

import (
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestOutcomesAreThoseOnTheWire(t *testing.T) {
	coordinators := []kmsg.FindCoordinatorResponseCoordinator{{ErrorCode: 30}, {}}
	id := [16]byte{7}
	for name, c := range map[string]struct {
		resp kmsg.Response
		want []Outcome
	}{
		"an old version's field": {&kmsg.FindCoordinatorResponse{Version: 3, ErrorCode: 15, Coordinators: coordinators}, []Outcome{{Code: 15}}},
		"a new version's list":   {&kmsg.FindCoordinatorResponse{Version: 4, ErrorCode: 15, Coordinators: coordinators}, []Outcome{{Code: 30}, {}}},
		"nullable names": {
			&kmsg.MetadataResponse{Version: 12, Topics: []kmsg.MetadataResponseTopic{
				{Topic: new("a"), Partitions: []kmsg.MetadataResponseTopicPartition{{ErrorCode: 5}}},
				{TopicID: id, ErrorCode: 100},
			}},
			[]Outcome{{Topic: "a"}, {Topic: "a", Code: 5}, {TopicID: id, Code: 100}},
		},
		"two codes in a partition": {
			&kmsg.ShareFetchResponse{Version: 1, Topics: []kmsg.ShareFetchResponseTopic{
				{TopicID: id, Partitions: []kmsg.ShareFetchResponseTopicPartition{{AcknowledgeErrorCode: 121, AcknowledgeErrorMessage: new("late")}}},
			}},
			[]Outcome{{}, {TopicID: id}, {TopicID: id, Code: 121, Message: "late"}},
		},
	} {
		var got []Outcome
		allocs := testing.AllocsPerRun(10, func() {
			got = got[:0]
			EachOutcome(c.resp, func(o Outcome) { got = append(got, o) })
		})
		if !slices.Equal(got, c.want) || allocs > 0 {
			t.Errorf("%s: %+v with %v allocations, want %+v with none", name, got, allocs, c.want)
		}
	}
}

func TestUnknownCodesAddNoLabels(t *testing.T) {
	var r Recorder
	for _, code := range []int16{math.MinInt16, -1, 0, 6, 250, math.MaxInt16} {
		r.API(1, "Fetch").CountCode(code, 1)
	}
	want := map[string]int64{"UNKNOWN_SERVER_ERROR": 4, "NONE": 1, "NOT_LEADER_OR_FOLLOWER": 1}
	if got := r.Counts()[0].Errors; !maps.Equal(got, want) {
		t.Errorf("errors %v, want %v", got, want)
	}
}

func TestQuantilesAreWithinSevenPercent(t *testing.T) {
	for slow := 10 * time.Microsecond; slow < time.Hour; slow += slow / 10 {
		var h Histogram
		h[bucketOf(0)], h[bucketOf(slow)], h[bucketOf(math.MaxInt64)] = 98, 1, 1
		if got, _ := h.Quantile(0.99); (got - slow).Abs() > slow*7/100 {
			t.Errorf("the 99th of 100 took %v, and is reported as %v", slow, got)
		}
		if _, ok := h.Since(h).Quantile(0.5); ok {
			t.Fatal("an empty histogram has a median")
		}
	}
}

func TestRefusalsAreLoggedAtABoundedRate(t *testing.T) {
	var l LogLimiter
	now := time.Unix(1000, 0)
	for _, flood := range []struct {
		of      string
		refusal func(i int) Refusal
		want    int
	}{
		{"one refusal", func(int) Refusal { return Refusal{Code: 10} }, 1},
		{"topics", func(i int) Refusal { return Refusal{Code: 29, Topic: strconv.Itoa(i)} }, maxLinesPerError},
		{"errors", func(i int) Refusal { return Refusal{API: "Fetch", Code: int16(i)} }, maxLines - maxLinesPerError - 1},
	} {
		lines := 0
		for i := range 100 {
			if _, ok := l.Allow(flood.refusal(i), now); ok {
				lines++
			}
		}
		if lines != flood.want {
			t.Errorf("a flood of %s: %d lines, want %d", flood.of, lines, flood.want)
		}
	}
	if suppressed, ok := l.Allow(Refusal{Code: 10}, now.Add(logInterval)); !ok || suppressed != 76 {
		t.Errorf("in the next interval: allowed %v after %d suppressed, want true after 76", ok, suppressed)
	}
}

func TestErrorCodesAreFoundInEveryVersionOfEveryAPI(t *testing.T) {
	for key := range int16(kmsg.MaxKey + 1) {
		resp := kmsg.ResponseForKey(key)
		if resp == nil {
			continue
		}
		for version := range resp.MaxVersion() + 1 {
			if l := layoutOf(reflect.TypeOf(resp), version); len(l.codes)+len(l.nested) == 0 {
				t.Errorf("found no error code in %s v%d", kmsg.NameForKey(key), version)
			}
		}
	}
}
