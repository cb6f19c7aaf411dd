// Package clientstats records what the actor tree shows of a client: its id, its
// topics and its rates.
package clientstats

import (
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/supervise"
)

const (
	idMax     = 128 // bytes of a client id that are shown
	topicsMax = 16
	// topicIdle is how long a topic must be unused before another replaces it.
	topicIdle = time.Minute
	// window is half the longest period over which rates are averaged.
	window = 5 * time.Second
)

// Stats is written by a client's actor and read by whoever lists the tree.
type Stats struct {
	peer string

	mu       sync.Mutex
	now      time.Time // of the latest request
	id       string
	topics   []topic
	overflow time.Time // when a topic last found no room
	total    counts
	// Rates are measured from older. newer replaces it once it is a window old.
	older, newer sample
}

type topic struct {
	name string
	used time.Time
}

type counts struct{ requests, records, bytes int64 }

type sample struct {
	at time.Time
	counts
}

// New returns the stats of a client at peer.
func New(peer string) *Stats {
	start := sample{at: time.Now()}
	return &Stats{peer: peer, older: start, newer: start}
}

// Request counts a request.
func (s *Stats) Request(clientID string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.now = time.Now()
	s.advance(s.now)
	s.id = clientID
	s.total.requests++
}

// Topic notes that the latest request names an existing topic.
func (s *Stats) Topic(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest := 0
	for i := range s.topics {
		if s.topics[i].name == name {
			s.topics[i].used = s.now
			return
		}
		if s.topics[i].used.Before(s.topics[oldest].used) {
			oldest = i
		}
	}
	switch {
	case len(s.topics) < topicsMax:
		s.topics = append(s.topics, topic{name, s.now})
	case s.now.Sub(s.topics[oldest].used) >= topicIdle:
		s.topics[oldest] = topic{name, s.now}
	default:
		s.overflow = s.now
	}
}

// Transferred counts records that were produced or fetched.
func (s *Stats) Transferred(records, bytes int64) {
	if bytes == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(time.Now())
	s.total.records += records
	s.total.bytes += bytes
}

// advance moves the samples up to now. It precedes every change of total, so
// total has not changed since the end of newer's window.
func (s *Stats) advance(now time.Time) {
	switch age := now.Sub(s.newer.at); {
	case age >= 2*window:
		s.older, s.newer = sample{now.Add(-window), s.total}, sample{now, s.total}
	case age >= window:
		s.older, s.newer = s.newer, sample{s.newer.at.Add(window), s.total}
	}
}

// Client returns the current statistics. Rates cover the last 5 to 10 seconds.
func (s *Stats) Client() supervise.Client {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.advance(now)
	seconds := max(now.Sub(s.older.at), time.Second).Seconds()
	c := supervise.Client{
		ID: shorten(s.id), Peer: s.peer, MoreTopics: !s.overflow.IsZero() && s.now.Sub(s.overflow) < topicIdle,
		Requests: s.total.requests, Records: s.total.records, Bytes: s.total.bytes,
		RequestsPerSecond: float64(s.total.requests-s.older.requests) / seconds,
		RecordsPerSecond:  float64(s.total.records-s.older.records) / seconds,
		BytesPerSecond:    float64(s.total.bytes-s.older.bytes) / seconds,
	}
	for _, t := range s.topics {
		c.Topics = append(c.Topics, t.name)
	}
	slices.Sort(c.Topics)
	return c
}

func shorten(id string) string {
	if len(id) > idMax {
		id = id[:idMax] + "…"
	}
	return strings.ToValidUTF8(id, "?")
}
