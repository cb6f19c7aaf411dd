package broker

import (
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

// TopicStats returns this node's counters for a topic, or nil if there is no such topic. It takes no lock.
func (c *Catalog) TopicStats(name string) *topicstats.Topic {
	if t := (*c.topics.Load())[name]; t != nil {
		return t.stats
	}
	return nil
}

// TotalStats returns the sums of TopicStats, including those of deleted topics.
func (c *Catalog) TotalStats() topicstats.Counts { return c.stats.Total() }

func (c *Catalog) pruneStats(image *controller.Image) {
	c.stats.Prune(func(id [16]byte) bool {
		_, ok := image.TopicByID(id)
		return ok
	})
}

// UncleanElections is how often a partition's replica on this node was elected although it
// may have lacked committed records.
func (c *Catalog) UncleanElections() int64 { return c.uncleanElections.Load() }
