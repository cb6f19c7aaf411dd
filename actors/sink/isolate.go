package sink

import (
	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// isolation finds the event that makes a batch fail, by halving the batch after each failure,
// and counts the failures of single events. The zero value does nothing.
type isolation struct {
	after    int // failures of an event that make it a dead letter; 0: never
	limit    int // on the size of a batch, while there are suspects
	suspects int // events of the last failed batch that are still in the channel
	failures map[eventPlace]failures
}

// eventPlace identifies an event across retries.
type eventPlace struct {
	origin string
	offset record.Offset
}

type failures struct {
	count int
	last  string
}

// trackedMax bounds isolation.failures, in which events that another sink delivered would stay.
const trackedMax = 1024

func placeOf(l *channel.Lease) eventPlace { return eventPlace{l.Origin, l.First} }

// most limits the size of the next batch.
func (s *isolation) most(batch int) int {
	if s.suspects > 0 {
		return min(batch, s.limit)
	}
	return batch
}

// failed notes that a delivery of records events, from the start of l on, failed.
func (s *isolation) failed(l *channel.Lease, records int, err error) {
	if s.after == 0 || schema.Retryable(err) {
		return
	}
	s.limit, s.suspects = (records+1)/2, records
	if records > 1 || l.Records > 1 {
		return
	}
	if s.failures == nil || len(s.failures) >= trackedMax {
		s.failures = map[eventPlace]failures{}
	}
	s.failures[placeOf(l)] = failures{s.failures[placeOf(l)].count + 1, err.Error()}
}

// done notes that the events of l have left the channel.
func (s *isolation) done(l *channel.Lease) {
	if s.suspects > 0 {
		s.suspects -= l.Records
		delete(s.failures, placeOf(l))
	}
}

// exhausted returns the failures of l if it is one event that has had all its attempts.
func (s *isolation) exhausted(l *channel.Lease) (failures, bool) {
	if l.Records != 1 || len(s.failures) == 0 {
		return failures{}, false
	}
	f := s.failures[placeOf(l)]
	return f, f.count >= s.after
}
