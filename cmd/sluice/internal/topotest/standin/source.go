package standin

import (
	"cmp"
	"context"
	"sync"
)

// Event is what a test gives to a source.
type Event struct {
	Body    string
	Headers map[string]string
}

// Outcome is what the sender knows about an event.
type Outcome int

// The outcomes.
const (
	// Refused events were not taken: there was no connection, or the source said no.
	Refused Outcome = iota
	// Unknown events got no answer, or an error that leaves open whether they arrive.
	// Sending one again may duplicate it.
	Unknown
	// Sent events went out by a protocol without acknowledgements, such as syslog.
	Sent
	// Acknowledged events were confirmed by the source, or are in the file or topic it reads.
	Acknowledged
)

// Source feeds one source. A topic channel, and a Kafka channel without a source, count as sources.
type Source struct {
	Ref
	Kind string // in the user's file: "syslogtcp"
	// Acknowledges is false if the best outcome is Sent.
	Acknowledges bool
	// Rereads is true if the source reads again what was lost in a crash (files, topics).
	Rereads bool
	// Sinks are those at which its events can end, across the agents of the topology.
	Sinks []*Sink

	mu       sync.Mutex
	producer producer
	batch    int // the most events of one call to the producer; 0 is no limit
}

// producer speaks the protocol of one source.
type producer interface {
	// check says why the protocol cannot carry e.
	check(e Event) error
	// send sets the outcomes, which begin as Refused.
	send(ctx context.Context, events []Event, outcomes []Outcome) error
	close() error
}

// Check says why the source's protocol cannot carry e, such as headers for netcat.
func (s *Source) Check(e Event) error { return s.producer.check(e) }

// Send sends events once and in order, connecting first if need be. It returns an outcome
// for each, and an error if any is Refused or Unknown; the caller may send those again, as
// it must while the source is starting. Calls for one source take turns.
func (s *Source) Send(ctx context.Context, events []Event) ([]Outcome, error) {
	outcomes := make([]Outcome, len(events))
	for _, e := range events {
		if err := s.Check(e); err != nil {
			return outcomes, err
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	size := cmp.Or(s.batch, len(events))
	for start := 0; start < len(events); start += size {
		end := min(start+size, len(events))
		if err := s.producer.send(ctx, events[start:end], outcomes[start:end]); err != nil {
			return outcomes, err
		}
	}
	return outcomes, nil
}

// eachRun calls send for each run of events with the same target, until one fails.
func eachRun(events []Event, outcomes []Outcome, target func(Event) string, send func(string, []Event, []Outcome) error) error {
	for len(events) > 0 {
		n := 1
		for n < len(events) && target(events[n]) == target(events[0]) {
			n++
		}
		if err := send(target(events[0]), events[:n], outcomes[:n]); err != nil {
			return err
		}
		events, outcomes = events[n:], outcomes[n:]
	}
	return nil
}

func fill(outcomes []Outcome, with Outcome) {
	for i := range outcomes {
		outcomes[i] = with
	}
}
