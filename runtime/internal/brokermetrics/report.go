package brokermetrics

import (
	"strconv"
	"sync"

	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

// Labels says how finely series are split.
type Labels struct {
	ByPartition bool
	// Topic returns a topic's name, or the one label under which further topics are summed.
	Topic func(name string) string
}

// Report is a Snapshot summed by label.
type Report struct {
	*Snapshot
	ByTopic map[string]*TopicSums

	byPartition map[partitionLabels]*Replicas // only of local replicas
	replicas    Replicas
	cluster     clusterCounts
}

// TopicSums are those of the topics that have one label.
type TopicSums struct {
	Traffic topicstats.Counts
	Replicas
}

type partitionLabels struct{ topic, partition string }

// Reporter makes reports. The traffic of topics that share a label is summed from their
// increases: a plain sum would fall or jump whenever a topic leaves or joins them.
// The zero value is ready for concurrent use.
type Reporter struct {
	mu     sync.Mutex
	last   map[[16]byte]topicstats.Counts // of the topics in the last report
	shared topicstats.Counts              // never decreases
}

// Report sums s by label.
func (r *Reporter) Report(s *Snapshot, labels Labels) *Report {
	report := &Report{Snapshot: s, ByTopic: map[string]*TopicSums{}, byPartition: map[partitionLabels]*Replicas{}, cluster: s.clusterCounts()}
	shared := r.sharedTraffic(s, labels)
	for _, t := range s.Topics {
		label := labels.Topic(t.Name)
		sums := entry(report.ByTopic, label)
		if sums.Traffic = t.Traffic; label != t.Name {
			sums.Traffic = shared
		}
		for _, p := range t.Partitions {
			if !p.Local {
				continue
			}
			on := partitionLabels{topic: label}
			if labels.ByPartition {
				on.partition = strconv.Itoa(int(p.Index))
			}
			entry(report.byPartition, on).add(s, &p)
			sums.add(s, &p)
			report.replicas.add(s, &p)
		}
	}
	return report
}

func (r *Reporter) sharedTraffic(s *Snapshot, labels Labels) topicstats.Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := make(map[[16]byte]topicstats.Counts, len(s.Topics))
	for _, t := range s.Topics {
		seen, isShared := r.last[t.ID], labels.Topic(t.Name) != t.Name
		for counter, value := range t.Traffic {
			increase := max(0, value-seen[counter]) // concurrent scrapes may come out of order
			seen[counter] += increase
			if isShared {
				r.shared[counter] += increase
			}
		}
		next[t.ID] = seen
	}
	r.last = next
	return r.shared
}

// entry returns m[key], which it adds if it is missing.
func entry[K comparable, V any](m map[K]*V, key K) *V {
	if m[key] == nil {
		m[key] = new(V)
	}
	return m[key]
}
