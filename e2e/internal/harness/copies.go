package harness

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// topicStatus is a topic as one node sees it.
type topicStatus struct {
	Name       string
	Partitions []struct {
		Index  int32
		Serves bool
	}
}

// Copies lists, for each partition of a topic, the running nodes that have a readable copy.
// Unlike Kafka's metadata it includes third voters.
func (c *Cluster) Copies(topic string) map[int32][]*Member {
	c.T.Helper()
	copies := map[int32][]*Member{}
	for _, m := range c.Nodes[1:] {
		if m.Is() == nil {
			continue
		}
		var status struct {
			Kafka struct{ Topics []topicStatus }
		}
		_, body, _ := strings.Cut(m.Is().Get("/api/v1/status"), "\n")
		Must(c.T, json.Unmarshal([]byte(body), &status))
		for _, t := range status.Kafka.Topics {
			for _, p := range t.Partitions {
				if t.Name == topic && p.Serves {
					copies[p.Index] = append(copies[p.Index], m)
				}
			}
		}
	}
	return copies
}

// AwaitCopies waits until each partition has exactly that many copies, none of which moves or lags.
func (c *Cluster) AwaitCopies(topic string, partitions int32, copies int) {
	c.T.Helper()
	asked := c.Others()[slices.IndexFunc(c.Others(), func(m *Member) bool { return m.Is() != nil })]
	Until(c.T, fmt.Sprintf("each partition of %s has %d copies", topic, copies), func() bool {
		held := c.Copies(topic)
		for p := range partitions {
			if len(held[p]) != copies {
				return false
			}
		}
		var s struct{ Moves, Behind, AwaitThirdVoter []any }
		asked.Ask(&s, "cluster", "info")
		return len(s.Moves)+len(s.Behind)+len(s.AwaitThirdVoter) == 0
	})
}
