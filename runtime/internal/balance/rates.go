package balance

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

const (
	// rateWindow is long enough to average out the batches of producers and consumers.
	rateWindow  = 5 * time.Minute
	sampleEvery = 20 * time.Second
)

type partitionKey struct {
	TopicID controller.TopicID
	Index   int32
}

// sample is a reading of this node's counters. They stay when a leader moves away, so the sum over
// all nodes is a partition's traffic also right after a balance.
type sample struct {
	at      time.Time
	traffic map[partitionKey]topicstats.Traffic
}

func takeSample(catalog *broker.Catalog) sample {
	s := sample{time.Now(), map[partitionKey]topicstats.Traffic{}}
	for _, t := range catalog.Controller().Image().Topics() {
		stats := catalog.TopicStats(t.Name)
		for index := range int32(len(t.Partitions)) {
			if traffic := stats.Traffic(index); traffic != (topicstats.Traffic{}) {
				s.traffic[partitionKey{t.ID, index}] = traffic
			}
		}
	}
	return s
}

// history has the samples of the last rateWindow, the oldest first, and at least one.
type history struct {
	mu      sync.Mutex
	samples []sample
}

func newHistory(now time.Time) *history { return &history{samples: []sample{{at: now}}} }

func (h *history) add(s sample) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.samples = append(h.samples, s)
	h.samples = slices.DeleteFunc(h.samples, func(old sample) bool { return s.at.Sub(old.at) > rateWindow })
}

// nearest returns the sample that was taken closest to a time.
func (h *history) nearest(at time.Time) sample {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.MinFunc(h.samples, func(a, b sample) int { return cmp.Compare(a.at.Sub(at).Abs(), b.at.Sub(at).Abs()) })
}
