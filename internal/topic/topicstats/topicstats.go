// Package topicstats counts the traffic of each topic on one node.
package topicstats

import (
	"maps"
	"sync"
	"sync/atomic"
)

// Counter names one of a topic's counters.
type Counter int

// A request counts once for each of its partitions, as in Kafka.
const (
	BytesIn Counter = iota // of batches committed while this node was the leader
	RecordsIn
	BytesOut // of batches in Fetch and ShareFetch responses
	RecordsOut
	BytesRejected
	Produces
	FailedProduces
	Fetches
	FailedFetches
	counterCount
)

// Counts are the values of all counters.
type Counts [counterCount]int64

// Topic has the counters of a topic. They only grow, also when replicas move away.
// A nil Topic counts nothing.
type Topic struct {
	counts [counterCount]atomic.Int64
	total  *Topic // gets every addition too

	partitions atomic.Pointer[[]*partitionCounters] // by index; replaced when it grows
}

// Add increases a counter.
func (t *Topic) Add(c Counter, n int) {
	for ; t != nil && n != 0; t = t.total {
		t.counts[c].Add(int64(n))
	}
}

// Counts returns the current values.
func (t *Topic) Counts() (counts Counts) {
	if t == nil {
		return counts
	}
	for c := range counts {
		counts[c] = t.counts[c].Load()
	}
	return counts
}

// Registry has the counters of a node's topics by id, so a recreated topic starts at zero.
// The zero value is ready for concurrent use.
type Registry struct {
	total Topic

	mu     sync.Mutex
	topics map[[16]byte]*Topic
}

// Topic returns the counters of a topic, which it adds if they are missing.
func (r *Registry) Topic(id [16]byte) *Topic {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.topics == nil {
		r.topics = map[[16]byte]*Topic{}
	}
	if r.topics[id] == nil {
		r.topics[id] = &Topic{total: &r.total}
	}
	return r.topics[id]
}

// Total returns the sums over all topics, including deleted ones.
func (r *Registry) Total() Counts { return r.total.Counts() }

// Prune forgets the topics that no longer exist.
func (r *Registry) Prune(exists func(id [16]byte) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.topics, func(id [16]byte, _ *Topic) bool { return !exists(id) })
}

// Traffic is the bytes that were written to and read from a partition while this node led it.
type Traffic struct{ In, Out int64 }

type partitionCounters struct{ in, out atomic.Int64 }

// AddBytesIn adds to BytesIn, and to the Traffic of a partition, which must exist unless n is 0.
func (t *Topic) AddBytesIn(partition int32, n int) {
	if t != nil && n != 0 {
		t.Add(BytesIn, n)
		t.partition(int(partition)).in.Add(int64(n))
	}
}

// AddBytesOut is AddBytesIn for BytesOut.
func (t *Topic) AddBytesOut(partition int32, n int) {
	if t != nil && n != 0 {
		t.Add(BytesOut, n)
		t.partition(int(partition)).out.Add(int64(n))
	}
}

// Traffic returns the counters of a partition.
func (t *Topic) Traffic(partition int32) Traffic {
	if t == nil {
		return Traffic{}
	}
	list := t.partitions.Load()
	if list == nil || int(partition) >= len(*list) {
		return Traffic{}
	}
	counters := (*list)[partition]
	return Traffic{counters.in.Load(), counters.out.Load()}
}

func (t *Topic) partition(index int) *partitionCounters {
	for {
		list := t.partitions.Load()
		if list != nil && index < len(*list) {
			return (*list)[index]
		}
		grown := make([]*partitionCounters, 0, 2*index+1)
		if list != nil {
			grown = append(grown, *list...)
		}
		for len(grown) < cap(grown) {
			grown = append(grown, new(partitionCounters))
		}
		t.partitions.CompareAndSwap(list, &grown)
	}
}
