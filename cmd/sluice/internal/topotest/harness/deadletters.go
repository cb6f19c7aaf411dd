package harness

import (
	"context"
	"fmt"

	"github.com/sluicehq/sluice/runtime/admin"
)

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
