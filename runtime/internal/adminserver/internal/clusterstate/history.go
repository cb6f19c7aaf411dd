package clusterstate

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/timeseries"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
)

// HistoryPath is the route of a History.
const HistoryPath = "/api/v1/history"

const (
	// seriesMax bounds a node's series of topics, and its other series, to 12 MB each.
	seriesMax = 2000
	// sampleDelay is how long a sum waits for the slower nodes' samples, lest it end in a dip.
	sampleDelay    = 3 * time.Second
	historyTimeout = 3 * time.Second
)

// Figures describe a component, topic or node over one interval.
type Figures struct {
	In      float32 `json:"in"` // per second, like Out
	Out     float32 `json:"out"`
	Backlog float32 `json:"backlog"`
	Errors  float32 `json:"errors"`
	Bytes   float32 `json:"bytes"`
}

func (f Figures) plus(o Figures) Figures {
	return Figures{f.In + o.In, f.Out + o.Out, f.Backlog + o.Backlog, f.Errors + o.Errors, f.Bytes + o.Bytes}
}

// HistorySample is the statistics of the interval that ends at Time.
type HistorySample struct {
	Time int64 `json:"time"` // seconds since the epoch
	Figures
}

// History is the last hour of a component, topic or node.
type History struct {
	Now             int64           `json:"now"`
	IntervalSeconds int             `json:"intervalSeconds"`
	WindowSeconds   int             `json:"windowSeconds"`
	Samples         []HistorySample `json:"samples"`
	Unreachable     []string        `json:"unreachable,omitempty"`
}

type storedSample struct {
	timeseries.Slot
	Figures
}

// Recorder holds in memory what one node has measured in the last hour. It is safe for concurrent use.
type Recorder struct {
	mu             sync.Mutex
	topics, others timeseries.Set[storedSample] // apart, so that many topics displace no component
}

// NewRecorder returns an empty Recorder.
func NewRecorder() *Recorder {
	return &Recorder{topics: timeseries.Set[storedSample]{}, others: timeseries.Set[storedSample]{}}
}

func isTopic(id string) bool { return strings.HasPrefix(id, topicID("")) }

func (r *Recorder) setOf(id string) timeseries.Set[storedSample] {
	if isTopic(id) {
		return r.topics
	}
	return r.others
}

// Record adds a sample for each ID.
func (r *Recorder) Record(now time.Time, stats map[string]Figures) {
	r.mu.Lock()
	defer r.mu.Unlock()
	slot := timeseries.SlotOf(now)
	r.topics.Expire(slot)
	r.others.Expire(slot)
	for id, f := range stats {
		r.setOf(id).Add(id, storedSample{slot, f})
	}
	r.topics.Evict(seriesMax)
	r.others.Evict(seriesMax)
}

func emptyHistory() History {
	return History{
		Now: time.Now().Unix(), IntervalSeconds: int(timeseries.Interval.Seconds()), WindowSeconds: int(timeseries.Window.Seconds()),
		Samples: []HistorySample{},
	}
}

// Local returns this node's part of a history.
func (r *Recorder) Local(id string) History {
	r.mu.Lock()
	defer r.mu.Unlock()
	h := emptyHistory()
	for _, s := range r.setOf(id)[id] {
		h.Samples = append(h.Samples, HistorySample{s.Unix(), s.Figures})
	}
	return h
}

// GatherHistory adds up the parts that all nodes have of a history.
func GatherHistory(ctx context.Context, peers *peerhttp.Network, id string) History {
	all, until := emptyHistory(), time.Now().Add(-sampleDelay).Unix()
	request := peerhttp.Request{Caller: peerhttp.AsNode, Path: HistoryPath + "?node=&of=" + url.QueryEscape(id)}
	sums := map[int64]Figures{}
	for _, reply := range peerhttp.AskAll[History](ctx, peers, historyTimeout, request) {
		if reply.Err != nil {
			all.Unreachable = append(all.Unreachable, reply.Node.Name)
		}
		for _, s := range reply.Value.Samples {
			sum := sums[s.Time].plus(s.Figures)
			if isTopic(id) { // every node counts the same partitions
				sum.Errors = max(sums[s.Time].Errors, s.Errors)
			}
			sums[s.Time] = sum
		}
	}
	for at, sum := range sums {
		if at <= until {
			all.Samples = append(all.Samples, HistorySample{at, sum})
		}
	}
	slices.SortFunc(all.Samples, func(a, b HistorySample) int { return cmp.Compare(a.Time, b.Time) })
	return all
}
