package http

import (
	"hash/maphash"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
)

// event is a record of the batch that is being delivered.
type event struct {
	slab  *record.Slab
	i     int
	place record.Offset // in its channel; -1 if unknown
	outcome
}

// outcome is what has become of an event. An event is open until it is done.
type outcome struct {
	done         bool
	code, reason string // if it is a dead letter
}

func appendEvents(events []event, batch *api.Batch) []event {
	for n, v := range batch.Views {
		for i := range v.Count {
			e := event{slab: v.Slab, i: v.First + i, place: -1}
			if batch.Origin != "" && batch.Places != nil {
				e.place = batch.Places[n] + record.Offset(i)
			}
			events = append(events, e)
		}
	}
	return events
}

// trimDone returns events from the first open one to the last.
func trimDone(events []event) []event {
	for len(events) > 0 && events[0].done {
		events = events[1:]
	}
	for len(events) > 0 && events[len(events)-1].done {
		events = events[:len(events)-1]
	}
	return events
}

// settledEvents remembers what failed deliveries have achieved. The channel offers their whole
// batch again, and a server that accepts only a few requests at a time would otherwise get the
// same first events for ever. It is in memory only: forgetting causes duplicates, never loss.
type settledEvents struct {
	origin   string
	outcomes map[eventID]outcome
}

// eventID has a hash of the body, in case a place is used twice, as in a truncated partition.
type eventID struct {
	place record.Offset
	body  uint64
}

// settledBatchesMax bounds settledEvents, in which events that another sink delivered would stay.
const settledBatchesMax = 4

var bodySeed = maphash.MakeSeed()

func (e *event) id() eventID {
	return eventID{e.place, maphash.Bytes(bodySeed, e.slab.Body(e.i))}
}

// recall gives the events of a batch from origin the outcomes that are remembered.
func (s *settledEvents) recall(origin string, events []event) {
	if origin != s.origin {
		*s = settledEvents{origin: origin}
	}
	if len(s.outcomes) == 0 {
		return
	}
	for i := range events {
		events[i].outcome = s.outcomes[events[i].id()]
	}
}

// remember stores the outcomes of events after a failed delivery.
func (s *settledEvents) remember(events []event, batchSize int) {
	if s.outcomes == nil || len(s.outcomes) > settledBatchesMax*batchSize {
		s.outcomes = map[eventID]outcome{}
	}
	for i := range events {
		if e := &events[i]; e.done && e.place >= 0 {
			s.outcomes[e.id()] = e.outcome
		}
	}
}

// forget drops them after a successful delivery.
func (s *settledEvents) forget(events []event) {
	for i := 0; i < len(events) && len(s.outcomes) > 0; i++ {
		delete(s.outcomes, events[i].id())
	}
}
