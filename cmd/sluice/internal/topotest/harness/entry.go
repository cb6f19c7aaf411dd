package harness

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/pipeline/topicpattern"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	// batchMax is the most events in one request.
	batchMax = 100
	// sendMax is how long a sender waits for an answer, as Flume's clients do.
	sendMax = 20 * time.Second
	// RetryInterval is the pause before events are sent again.
	RetryInterval = 20 * time.Millisecond
)

// Entry is a source or topic that takes events.
type Entry struct {
	// Sources are those that read the events; a topic may have none, or several.
	Sources      []*standin.Source
	Acknowledges bool
	// Batch is the most events that one Send may have.
	Batch int

	to      testfile.Endpoint
	topics  *topics
	schemas *schemas
	// topicHeader is how a Kafka source's stand-in is told which of its topics to write.
	topicHeader string
}

// Entry finds the way into the topology at to.
func (h *Harness) Entry(to testfile.Endpoint) (*Entry, error) {
	e := &Entry{Acknowledges: true, Batch: h.batchSize(), to: to, topics: h.topics, schemas: &h.schemas}
	if to.Kind == testfile.Topic {
		e.Sources = slices.DeleteFunc(slices.Clone(h.Sources), func(s *standin.Source) bool { return !h.reads(s, to.Name) })
		if len(e.Sources) > 0 {
			if c := h.declared(e.Sources[0].Ref); c.Kind.Category == kinds.Source {
				e.topicHeader = c.Settings.Afresh().String("topicHeader")
			}
		}
		return e, nil
	}
	source, err := h.Source(to.Agent + "." + to.Name)
	if err != nil {
		return nil, err
	}
	e.Sources, e.Acknowledges = []*standin.Source{source}, source.Acknowledges
	return e, nil
}

// batchSize keeps a request within one transaction of every channel.
func (h *Harness) batchSize() int {
	size := batchMax
	for _, a := range h.Original.Agents {
		for _, c := range a.Channels {
			for _, name := range []string{"transactionCapacity", "capacity"} {
				if s := c.Settings.Afresh(); s.Has(name) {
					if _, known := c.Kind.Property(name); known && s.Int(name) > 0 {
						size = min(size, s.Int(name))
					}
				}
			}
		}
	}
	return size
}

// declared is the source, or else the channel, in the user's topology.
func (h *Harness) declared(ref standin.Ref) topologies.Component {
	a, _ := h.Original.Agent(ref.Agent)
	all := slices.Concat(a.Sources, a.Channels)
	return all[slices.IndexFunc(all, func(c topologies.Component) bool { return c.Name == ref.Name })]
}

func (h *Harness) reads(source *standin.Source, topic string) bool {
	c := h.declared(source.Ref)
	switch s := c.Settings.Afresh(); {
	case c.Kind.Name == "topic":
		return topicpattern.Match(s.String("topic"), topic)
	case c.Kind.Name != "kafka":
		return false
	case c.Kind.Category == kinds.Channel:
		return s.String("kafka.topic") == topic
	case s.Has("kafka.topics.regex"):
		matched, _ := regexp.MatchString("^(?:"+s.String("kafka.topics.regex")+")$", topic)
		return matched
	default:
		return slices.Contains(strings.Fields(strings.ReplaceAll(s.String("kafka.topics"), ",", " ")), topic)
	}
}

// Check says why the entry cannot carry event.
func (e *Entry) Check(event testfile.Event) error {
	event, err := e.schemas.encode(event)
	if err != nil || len(e.Sources) == 0 {
		return err
	}
	return e.Sources[0].Check(e.forSource(event))
}

// forSource puts a record's key and topic into the headers that the stand-ins take them from.
func (e *Entry) forSource(event testfile.Event) standin.Event {
	if event.Key == nil && e.topicHeader == "" {
		return standin.Event{Body: event.Body, Headers: event.Headers}
	}
	headers := map[string]string{}
	maps.Copy(headers, event.Headers)
	if event.Key != nil {
		headers["key"] = *event.Key
	}
	if e.topicHeader != "" {
		headers[e.topicHeader] = e.to.Name
	}
	return standin.Event{Body: event.Body, Headers: headers}
}

// Send sends events once, as standin.Source.Send does.
func (e *Entry) Send(ctx context.Context, events []testfile.Event) ([]standin.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, sendMax)
	defer cancel()
	events = slices.Clone(events)
	for i := range events {
		var err error
		if events[i], err = e.schemas.encode(events[i]); err != nil {
			return make([]standin.Outcome, len(events)), err
		}
	}
	if len(e.Sources) == 0 {
		return e.topics.produce(ctx, e.to.Name, events)
	}
	batch := make([]standin.Event, len(events))
	for i, event := range events {
		batch[i] = e.forSource(event)
	}
	return e.Sources[0].Send(ctx, batch)
}

// SendAll sends events in order, and again those that were not taken. It gives up when
// none has been taken for timeout.
func (e *Entry) SendAll(ctx context.Context, events []testfile.Event, timeout time.Duration) error {
	for progress := time.Now(); len(events) > 0; {
		outcomes, err := e.Send(ctx, events[:min(len(events), e.Batch)])
		taken := slices.IndexFunc(outcomes, func(o standin.Outcome) bool { return o < standin.Sent })
		if taken < 0 {
			taken = len(outcomes)
		}
		if events = events[taken:]; taken > 0 {
			progress = time.Now()
			continue
		}
		if time.Since(progress) > timeout {
			return fmt.Errorf("%s has taken no event for %s: %w", e.to, timeout, err)
		}
		if !backoff.Sleep(ctx, RetryInterval) {
			return ctx.Err()
		}
	}
	return nil
}
