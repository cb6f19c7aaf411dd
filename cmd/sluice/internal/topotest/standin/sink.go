package standin

import (
	"slices"
	"sync"
	"time"
)

// Arrival is an event as a sink delivered it. Fields that the sink has no use for are empty.
type Arrival struct {
	Time    time.Time // when the stand-in first saw it
	Body    string
	Headers map[string]string // nil if the sink's format has none; see Options.Headers
	// Path is the file as production would name it once closed, or the URL of an HTTP sink.
	Path       string
	Topic, Key string // Kafka
	Index      string // Elasticsearch
	Table      string // HBase
}

// Sink collects what one sink, with all its instances, delivers. A Kafka channel without a
// sink counts as a sink.
type Sink struct {
	Ref
	Kind string // in the user's file: "hdfs"
	// Instances are the names of its further instances. Each has its own actor and dead letters.
	Instances []string
	// Next are the sources of this topology that read what the sink writes.
	Next []*Source

	collector collector
}

// collector is the far end of one sink.
type collector interface {
	arrivals() ([]Arrival, error)
}

// Arrivals returns all that has arrived, in order. The caller must not change it. A later
// result need not begin with an earlier one: after a crash, a file sink takes back what it
// had written and not committed. Between files of different directories, or partitions,
// the order is only that in which they were read. A sink that sends straight to a source of
// the topology has no arrivals, but an error that names where to look.
func (s *Sink) Arrivals() ([]Arrival, error) { return s.collector.arrivals() }

// inbox is the collector of a server that is handed the events.
type inbox struct {
	mu  sync.Mutex
	all []Arrival
}

func (b *inbox) add(arrivals ...Arrival) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now := time.Now()
	for _, a := range arrivals {
		a.Time = now
		b.all = append(b.all, a)
	}
}

func (b *inbox) arrivals() ([]Arrival, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clip(b.all), nil
}
