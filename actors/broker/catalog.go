package broker

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
)

// Catalog is what this node has: its settings, its copy of the metadata, and the replicas that run.
// It has no lock: each pointer is replaced whole, by placement or, before that runs, by lifecycle.
// control and metadata are nil until the metadata has started.
type Catalog struct {
	env      *nodeEnv
	control  atomic.Pointer[controller.Ref]
	metadata atomic.Pointer[partition.Ref]
	// topics are the partitions that run, by topic; never changed in place.
	topics atomic.Pointer[map[string]*running]
	stats  topicstats.Registry

	uncleanElections atomic.Int64
	losses           recentLosses
}

// running is a topic with its partitions on this node.
type running struct {
	topic *controller.Topic
	refs  []partition.Ref // by index; the zero Ref where it runs elsewhere
	whole bool            // all that belong here have been started
	// configs are those that the partitions go by.
	configs map[string]string
	mirror  int64 // the version of its mirror object; 0: it has none
	stats   *topicstats.Topic
}

// image is the metadata as it is known here now; nothing before there is any.
func (c *Catalog) image() *controller.Image {
	if control := c.control.Load(); control != nil {
		return control.Image()
	}
	return new(controller.Image)
}

// Controller is who changes the metadata.
func (c *Catalog) Controller() controller.Ref {
	if control := c.control.Load(); control != nil {
		return *control
	}
	return controller.Ref{}
}

// Partition finds the replica of a partition on this node, which may lead it or
// follow. That of an earlier topic of this name is none: it is about to be deleted. It
// takes no lock.
func (c *Catalog) Partition(id partition.ID) (partition.Ref, error) {
	t, ok := (*c.topics.Load())[id.Topic]
	if !ok || id.Index < 0 || int(id.Index) >= len(t.refs) || t.refs[id.Index] == (partition.Ref{}) {
		return partition.Ref{}, ErrUnknownPartition
	}
	if now, ok := c.image().Topic(id.Topic); ok && now.ID != t.topic.ID {
		return partition.Ref{}, ErrUnknownPartition
	}
	return t.refs[id.Index], nil
}

// Partitions calls fn for every partition that runs on this node.
func (c *Catalog) Partitions(fn func(partition.Ref)) {
	for _, t := range *c.topics.Load() {
		for _, r := range t.refs {
			if r != (partition.Ref{}) {
				fn(r)
			}
		}
	}
}

// replicas is Partitions with that of the metadata.
func (c *Catalog) replicas(fn func(partition.Ref)) {
	if r := c.metadata.Load(); r != nil {
		fn(*r)
	}
	c.Partitions(fn)
}

// replica is Partition, also for that of the metadata.
func (c *Catalog) replica(id partition.ID) (partition.Ref, error) {
	if r := c.metadata.Load(); id == metadataID && r != nil {
		return *r, nil
	}
	return c.Partition(id)
}

// alone says whether a partition has this node as its only replica.
func (c *Catalog) alone(id partition.ID) bool {
	_, p := c.described(id)
	return p != nil && len(p.Replicas) == 1 && p.Replicas[0] == c.env.Settings.Node
}

// described is a partition as the metadata has it; nil where they have none.
func (c *Catalog) described(id partition.ID) (*controller.Topic, *controller.Partition) {
	t, ok := c.image().Topic(id.Topic)
	if !ok || id.Index < 0 || int(id.Index) >= len(t.Partitions) {
		return nil, nil
	}
	return t, &t.Partitions[id.Index]
}

// place is where the table has a partition.
func (c *Catalog) place(id partition.ID) (place, bool) {
	if id == metadataID {
		return place{metadataTopicID, 0}, true
	}
	t, p := c.described(id)
	if p == nil {
		return place{}, false
	}
	return place{t.ID, id.Index}, true
}

// here is a partition that this node leads with epoch.
func (c *Catalog) here(id partition.ID, epoch int32) (partition.Ref, error) {
	ref, err := c.Partition(id)
	if err == nil {
		err = ref.CheckEpoch(epoch)
	}
	return ref, err
}

func (c *Catalog) topicName(id [16]byte) (string, bool) {
	if t, ok := c.image().TopicByID(id); ok {
		return t.Name, true
	}
	return "", false
}

// gone says whether a partition is not in the metadata. Who leads the metadata is
// asked: here a topic that was just made may not be known yet.
func (c *Catalog) gone(ctx context.Context, id partition.ID) (bool, error) {
	there := func() bool {
		_, p := c.described(id)
		return p != nil
	}
	if there() {
		return false, nil
	}
	if err := c.Controller().CatchUp(ctx); err != nil {
		return false, err
	}
	return !there(), nil
}

// ShortestRetention is the least time for which records or committed offsets are kept,
// and the setting that says so.
func (c *Catalog) ShortestRetention() (shortest time.Duration, setting string) {
	shortest, setting = c.env.Settings.Groups.OrDefaults().OffsetsRetention, "offsets.retention.minutes"
	image := c.image()
	for _, t := range image.Topics() {
		config, err := partition.ParseConfig(c.env.configs(image, t))
		if err == nil && config.Delete && config.Retention.Age > 0 && config.Retention.Age < shortest {
			shortest, setting = config.Retention.Age, "retention.ms of topic "+t.Name
		}
	}
	return shortest, setting
}

// Node is the number of this node.
func (c *Catalog) Node() int32 { return c.env.Node() }

// Settings are what the broker was started with.
func (c *Catalog) Settings() Settings { return c.env.Settings }

// Clustered reports whether other nodes may replicate this node's partitions.
func (c *Catalog) Clustered() bool { return c.env.Exchange != nil }

// FreeBytes is what the volumes of the node's usable disks have left; 0 where that is
// not known.
func (c *Catalog) FreeBytes() int64 {
	stats, err := c.env.Store.Figures()
	if err != nil {
		return 0
	}
	return stats.Free + dataCapacity(c.env.Store).free
}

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
