package harness

import (
	"context"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
)

// Arrivals is all that has arrived at a sink or topic.
func (h *Harness) Arrivals(at testfile.Endpoint) ([]standin.Arrival, error) {
	if at.Kind == testfile.Topic {
		return h.topicArrivals(at.Name)
	}
	sink, err := h.Sink(at.Agent + "." + at.Name)
	if err != nil {
		return nil, err
	}
	return sink.Arrivals()
}

// topicArrivals reads a topic from the nodes if the topology declares it. Any other is on
// a stand-in's broker.
func (h *Harness) topicArrivals(topic string) (all []standin.Arrival, err error) {
	declared := slices.ContainsFunc(h.Original.Topics, func(t topologies.Topic) bool { return t.Name == topic })
	if declared || slices.ContainsFunc(h.Sources, func(s *standin.Source) bool { return s.Kind == "topic" && h.reads(s, topic) }) {
		return h.topics.arrivals(topic)
	}
	for _, sink := range h.Sinks {
		if sink.Kind != "kafka" {
			continue
		}
		arrivals, err := sink.Arrivals()
		if err != nil {
			return nil, err
		}
		for _, a := range arrivals {
			if a.Topic == topic {
				all = append(all, a)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b standin.Arrival) int { return a.Time.Compare(b.Time) })
	return all, nil
}

// Unseen names a sink that has committed more events than its stand-in shows, as when a file
// is not closed yet, or a topic that is not read to its end. It is "" if there is none.
// With recent, only arrivals since the sink's agent started count, as its counter does.
func (h *Harness) Unseen(ctx context.Context, s *State, recent bool) (string, error) {
	for _, sink := range h.Sinks {
		if len(sink.Next) > 0 {
			continue
		}
		arrivals, err := sink.Arrivals()
		if err != nil {
			return "", fmt.Errorf("read what sink %s wrote: %w", sink.Ref, err)
		}
		seen, since := int64(0), s.started(sink.Agent)
		for i := range arrivals {
			if !recent || !arrivals[i].Time.Before(since) {
				seen++
			}
		}
		if delivered := s.Delivered(sink); seen < delivered {
			return fmt.Sprintf("sink %s has committed %d events, and %d can be read", sink.Ref, delivered, seen), nil
		}
	}
	return h.topics.unread(ctx), nil
}

// Settled reports whether all that was sent has passed through. It goes by the nodes'
// counters, so it is right only if no node has restarted.
func (h *Harness) Settled(ctx context.Context, s *State, sent map[*standin.Source]int64) (bool, error) {
	if !s.Empty() || s.logChannelsOwe() {
		return false, nil
	}
	for source, n := range sent {
		if s.Taken(source) < n {
			return false, nil
		}
	}
	for _, sink := range h.Sinks {
		var taken int64
		for _, next := range sink.Next {
			taken += s.Taken(next)
		}
		if len(sink.Next) > 0 && taken < s.Delivered(sink) {
			return false, nil
		}
	}
	unseen, err := h.Unseen(ctx, s, false)
	return unseen == "", err
}

// DeadLetters reads the queues of all nodes, by name: "a1/k1" or "a1/r1.source".
// Those of a sink include its instances'.
func (h *Harness) DeadLetters(ctx context.Context) (map[string][]admin.DeadLetter, error) {
	letters := map[string][]admin.DeadLetter{}
	for _, n := range h.nodes {
		all, err := n.client.DeadLetterQueues(ctx, n.Name)
		if err != nil {
			return nil, fmt.Errorf("list the dead letters of %s: %w", n.Name, err)
		}
		for _, queue := range all.Queues {
			query := admin.DeadLetterQuery{Limit: 1000, Unredacted: true} // the events are the test's own
			query.Queue = queue.Name
			for more := queue.Letters > 0; more; more = query.Cursor != "" {
				page, err := n.client.DeadLetters(ctx, n.Name, query)
				if err != nil {
					return nil, fmt.Errorf("read the dead letters of %s: %w", queue.Name, err)
				}
				letters[queue.Name], query.Cursor = append(letters[queue.Name], page.Letters...), page.Next
			}
		}
	}
	for _, sink := range h.Sinks {
		queue := sink.Agent + "/" + sink.Name
		for _, name := range sink.Instances {
			if more := letters[sink.Agent+"/"+name]; len(more) > 0 {
				letters[queue] = append(letters[queue], more...)
				delete(letters, sink.Agent+"/"+name)
			}
		}
	}
	return letters, nil
}

// Discards says which full queues have discarded dead letters since their nodes started.
func (h *Harness) Discards(ctx context.Context) (discards []string, err error) {
	for _, n := range h.nodes {
		all, err := n.client.DeadLetterQueues(ctx, n.Name)
		if err != nil {
			return nil, fmt.Errorf("list the dead letters of %s: %w", n.Name, err)
		}
		for _, queue := range all.Queues {
			if queue.Discarded > 0 {
				discards = append(discards, fmt.Sprintf("the full dead-letter queue %s discarded %d events", queue.Name, queue.Discarded))
			}
		}
	}
	return discards, nil
}
