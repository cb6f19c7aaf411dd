package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
)

// matchEvery is the longest time between two searches for topics that match a pattern.
// Each one lists every topic of the cluster.
const matchEvery = 30 * time.Second

// subscription is what a Consumer knows of its topics.
type subscription struct {
	known chan struct{} // closed when topics, origin and first are set
	// topics are the subscribed ones that exist, or for named topics, existed.
	topics map[string]topicInfo
	// origin is, with "latest", the end of every partition when the cluster first answered
	// in this run. It does not change once set.
	origin map[Partition]Position
	// first is what "latest" means: the origin of the run in which the reader had no position yet.
	// Records written since, and so all of a partition that it lacks, are delivered however
	// long it takes to be assigned them. It does not change once set.
	first  map[Partition]Position
	client *kgo.Client // nil between clients
	stale  bool        // client has to be replaced

	// Only the probing goroutine uses these.
	matched time.Time // the last search by pattern
	missing []string  // named topics that did not exist at the last probe
}

// subscribe makes client the current one.
func (c *Consumer) subscribe(client *kgo.Client) {
	c.mu.Lock()
	s := &c.subscription
	s.client, s.stale = client, false
	c.order.held = map[Partition]string{}
	topics := c.cfg.Topics
	if c.cfg.Match != nil {
		topics = slices.Collect(maps.Keys(s.topics))
	}
	c.mu.Unlock()
	client.AddConsumeTopics(topics...)
}

func (c *Consumer) unsubscribe() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.subscription.client = nil
}

// probe looks at the subscribed topics, and reports why they cannot be read.
func (c *Consumer) probe(ctx context.Context) error {
	cluster, err := c.describeTopics(ctx)
	if err != nil {
		return err
	}
	first := c.subscription.first == nil
	if first {
		cluster = c.awaitNewTopics(ctx, cluster, false)
		if err := c.begin(ctx, cluster); err != nil {
			return err
		}
	}
	if first && c.cfg.AutoCreate && len(cluster.errs) > 0 {
		cluster = c.awaitNewTopics(ctx, cluster, true)
	}
	c.watchScaling(ctx, cluster.topics)
	c.follow(cluster.topics)
	if first {
		close(c.subscription.known)
	}
	missing := c.checkMissing(cluster)
	if len(cluster.topics) == 0 {
		if missing != nil {
			return missing
		}
		return c.monitor.reachAny(ctx, cluster.brokers) // nothing matches the pattern yet
	}
	if err := c.monitor.reachAny(ctx, cluster.leaders()); err != nil {
		return err
	}
	if err := c.monitor.findCoordinator(ctx, c.cfg.Group); err != nil {
		return err
	}
	return c.release(ctx)
}

// awaitNewTopics gives the broker a moment to elect leaders, and with create to create
// missing topics, so that a first start does not begin with a warning.
func (c *Consumer) awaitNewTopics(ctx context.Context, cluster clusterInfo, create bool) clusterInfo {
	if c.cfg.Match != nil {
		return cluster
	}
	for try := 0; try < 4 && (create && len(cluster.errs) > 0 || slices.Contains(cluster.leaders(), -1)); try++ {
		backoff.Sleep(ctx, time.Duration(try)*100*time.Millisecond)
		if now, err := c.monitor.metadata(ctx, c.cfg.Topics, create); err == nil {
			cluster = now
		}
	}
	return cluster
}

// describeTopics returns the metadata of the subscribed topics.
func (c *Consumer) describeTopics(ctx context.Context) (clusterInfo, error) {
	s := &c.subscription
	if c.cfg.Match == nil {
		return c.monitor.describe(ctx, c.cfg.Topics)
	}
	maxAge, _ := c.monitor.client.OptValue(kgo.MetadataMaxAge).(time.Duration)
	if len(s.topics) > 0 && time.Since(s.matched) < min(maxAge, matchEvery) {
		cluster, err := c.monitor.describe(ctx, slices.Collect(maps.Keys(s.topics)))
		if err != nil || len(cluster.errs) == 0 {
			return cluster, err
		}
	}
	cluster, err := c.monitor.describe(ctx, nil)
	s.matched = time.Now()
	maps.DeleteFunc(cluster.topics, func(name string, t topicInfo) bool { return t.internal || !c.cfg.Match(name) })
	return cluster, err
}

// checkMissing logs named topics that have become unavailable while others can be read,
// and returns why the first cannot.
func (c *Consumer) checkMissing(cluster clusterInfo) (first error) {
	s := &c.subscription
	var missing []string
	for _, name := range c.cfg.Topics {
		err := cluster.errs[name]
		if err == nil {
			continue
		}
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			err = errors.New("it does not exist; waiting until it is created")
		}
		if !slices.Contains(s.missing, name) && len(cluster.topics) > 0 { // else the monitor says it
			c.cfg.Log.Warn("cannot read a topic", "topic", name, "err", err)
		}
		if missing = append(missing, name); first == nil {
			first = fmt.Errorf("cannot read topic %s: %w", name, err)
		}
	}
	s.missing = missing
	return first
}

// findOrigin lists where the partitions of topics end, if that is where reading starts.
// A partition without a reachable leader gets the offset none.
func (c *Consumer) findOrigin(ctx context.Context, topics map[string]topicInfo) (map[Partition]Position, error) {
	origin := map[Partition]Position{}
	if c.cfg.Reset != "latest" || len(topics) == 0 {
		return origin, nil
	}
	histories, err := c.describeHistories(ctx, topics)
	if err != nil {
		return nil, err
	}
	ends, err := c.monitor.listEnds(ctx, slices.Collect(maps.Keys(topics))...)
	listed := 0
	for name, t := range topics {
		for i := range int32(len(t.leaders)) {
			at := Position{TopicID: t.id, Offset: none, Epoch: none, Incarnation: histories[name].Incarnation(i), Copy: histories[name].Copy.Created}
			if end, ok := ends.Lookup(name, i); ok && end.Err == nil {
				at.Offset, at.Epoch, listed = end.Offset, end.LeaderEpoch, listed+1
			}
			origin[Partition{name, i}] = at
		}
	}
	if listed == 0 {
		return nil, fmt.Errorf("cannot list offsets at %s: %w", c.monitor.servers, errors.Join(explain(err), ends.Error()))
	}
	return origin, nil
}

// listEnds lists where partitions end for this client's isolation level.
func (m *Monitor) listEnds(ctx context.Context, topics ...string) (kadm.ListedOffsets, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if level, _ := m.client.OptValue(kgo.FetchIsolationLevel).(int8); level != 0 {
		return kadm.NewClient(m.client).ListCommittedOffsets(ctx, topics...)
	}
	return kadm.NewClient(m.client).ListEndOffsets(ctx, topics...)
}

// follow brings the client in line with the topics as they are now.
func (c *Consumer) follow(now map[string]topicInfo) {
	c.mu.Lock()
	s := &c.subscription
	var added []string
	grown := false
	for name, t := range now {
		switch before, known := s.topics[name]; {
		case !known:
			added = append(added, name)
		case differ(before.id, t.id):
			c.cfg.Log.Warn("topic was deleted and recreated; rejoining the group", "topic", name)
			s.stale = true
		case len(t.leaders) > len(before.leaders):
			grown = true
		case len(t.leaders) < len(before.leaders) && c.order.found: // the client would keep its positions in those that went
			c.cfg.Log.Info("topic has shrunk; rejoining the group", "topic", name)
			s.stale = true
		}
	}
	next := maps.Clone(now)
	for name, before := range s.topics {
		if _, exists := now[name]; !exists && c.cfg.Match == nil {
			next[name] = before // its ID tells when it is back
		} else if !exists {
			s.stale = true
		}
	}
	s.topics = next
	client := s.client
	if s.stale {
		client = nil
		c.interrupt()
	}
	c.mu.Unlock()
	if client != nil && (grown || len(added) > 0) {
		client.AddConsumeTopics(added...)
		client.ForceMetadataRefresh()
	}
}
