package kafkaclient

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// ordering keeps each key in order while a topic with scale=ordered grows. The coordinator does that only
// where the group had committed before; this covers new groups too. It is under Consumer.mu.
type ordering struct {
	// held are assigned and paused, each with what it waits for, as last logged.
	held map[Partition]string
	// found says that a subscribed topic is ordered.
	found bool

	// Only the probing goroutine uses these, which are of the last search for an ordered topic.
	topics   []string
	answered bool // the brokers know of ordered scaling
}

// hold pauses newly assigned partitions, before their first fetch, until release has looked at them.
func (c *Consumer) hold(assigned map[string]map[int32]kgo.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.subscription.client == nil {
		return
	}
	paused := map[string][]int32{}
	for topic, partitions := range assigned {
		for index := range partitions {
			if index > 0 {
				c.order.held[Partition{topic, index}], paused[topic] = "", append(paused[topic], index)
			}
		}
	}
	c.subscription.client.PauseFetchPartitions(paused)
}

// release resumes the held partitions whose keys have no earlier records that the group has yet to commit.
func (c *Consumer) release(ctx context.Context) error {
	held := map[string][]int32{}
	c.mu.Lock()
	client := c.subscription.client
	for p := range c.order.held {
		held[p.Topic] = append(held[p.Topic], p.Index)
	}
	c.mu.Unlock()
	if client == nil || len(held) == 0 {
		return nil
	}
	histories, committed, err := c.describeScaling(ctx, slices.Collect(maps.Keys(held)))
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if client != c.subscription.client {
		return nil
	}
	resumed := map[string][]int32{}
	for topic, indexes := range held {
		h, known := histories[topic]
		count, until := h.Readable(func(p int32) int64 { return committed[topic][p].At })
		changed := false
		for _, index := range indexes {
			switch was, still := c.order.held[Partition{topic, index}]; {
			case !still:
			case !known || index < count:
				delete(c.order.held, Partition{topic, index})
				resumed[topic] = append(resumed[topic], index)
			case was != until:
				c.order.held[Partition{topic, index}], changed = until, true
			}
		}
		if changed {
			c.cfg.Log.Info("new partitions wait, to keep each key in order", "topic", topic, "from", count, "until", until)
		}
	}
	client.ResumeFetchPartitions(resumed)
	return nil
}

// describeScaling also returns the group's offsets if a topic has grown.
func (c *Consumer) describeScaling(ctx context.Context, topics []string) (map[string]scaling.History, kadm.OffsetResponses, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	histories, err := scaling.Describe(ctx, c.monitor.client, topics)
	if !slices.ContainsFunc(topics, func(topic string) bool { return len(histories[topic].Growths) > 0 }) {
		return histories, nil, err
	}
	committed, err := kadm.NewClient(c.monitor.client).FetchOffsets(ctx, c.cfg.Group)
	if err = cmp.Or(err, committed.Error()); err != nil {
		return nil, nil, fmt.Errorf("fetch the offsets of group %s: %w", c.cfg.Group, explain(err))
	}
	return histories, committed, nil
}

// watchScaling has the member rejoin, with other assignors, once it has an ordered topic. It also
// finds the regrown partitions from which no record is fetched.
func (c *Consumer) watchScaling(ctx context.Context, subscribed map[string]topicInfo) {
	o, topics := &c.order, slices.Sorted(maps.Keys(subscribed))
	if slices.Equal(topics, o.topics) && !o.answered {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	histories, err := scaling.Describe(ctx, c.monitor.client, topics)
	if err != nil {
		return // the next probe asks again
	}
	o.topics, o.answered = topics, len(histories) > 0
	if slices.ContainsFunc(topics, func(topic string) bool { return histories[topic].Copy.Created != 0 }) {
		c.readsCopy.Store(true)
	}
	c.rewindRegrown(histories)
	if !o.found && slices.ContainsFunc(topics, func(topic string) bool { return histories[topic].Ordered }) {
		c.mu.Lock()
		defer c.mu.Unlock()
		o.found, c.subscription.stale = true, true
		c.interrupt()
	}
}

// assignors leave partitions with their members when an ordered topic grows: what a former owner has in its
// channel could be delivered after later records. The default ones follow, for members that know only those.
func (c *Consumer) assignors() []kgo.Opt {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.order.found || !c.cfg.defaultAssignors {
		return nil
	}
	return []kgo.Opt{kgo.Balancers(kgo.StickyBalancer(), kgo.RangeBalancer(), kgo.CooperativeStickyBalancer())}
}
