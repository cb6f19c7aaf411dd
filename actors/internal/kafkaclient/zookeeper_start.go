package kafkaclient

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

var startRetry = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

// retry repeats a step of the start until it succeeds or ctx ends, and shows its error meanwhile.
func (c *Consumer) retry(ctx context.Context, step func(context.Context) error) {
	defer c.health.clear(wholeGroup)
	for attempt := 0; ctx.Err() == nil; attempt++ {
		err := step(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		c.health.fail(wholeGroup, err)
		_ = startRetry.Wait(ctx, attempt) // the loop looks at ctx
	}
}

// findBrokers completes the options of a consumer that has only zookeeperConnect.
func (c *Consumer) findBrokers(ctx context.Context) error {
	options, err := c.cfg.ZooKeeper.WithBrokers(ctx, c.cfg.Options)
	if err == nil {
		c.cfg.Options = options
	}
	return err
}

// migrateOffsets has a group that never committed to Kafka start at its offsets in
// ZooKeeper. As in Flume, that is only done for a single topic. The member that is assigned
// a partition commits its offset, since a group with members refuses commits from outside.
func (c *Consumer) migrateOffsets(ctx context.Context) error {
	z := c.cfg.ZooKeeper
	if z == nil || !z.migrates || len(c.cfg.Topics) != 1 {
		return nil
	}
	topic := c.cfg.Topics[0]
	committed, err := c.groupOffsets(ctx)
	if err != nil {
		return err
	}
	for _, o := range committed[topic] {
		if o.At >= 0 {
			return nil
		}
	}
	offsets, err := z.offsets(ctx, c.cfg.Group, topic)
	if err != nil && (z.findsBrokers || c.cfg.Reset == "latest" || ctx.Err() != nil) { // latest would skip the backlog
		return fmt.Errorf("cannot migrate offsets: %w; set migrateZookeeperOffsets = false to start without them", err)
	}
	if err != nil { // many files name a ZooKeeper that is long gone
		c.cfg.Log.Warn("cannot look for offsets in ZooKeeper; the group starts at auto.offset.reset", "group", c.cfg.Group, "err", err)
	}
	if len(offsets) > 0 {
		c.cfg.Log.Info("migrating offsets from ZooKeeper", "group", c.cfg.Group, "topic", topic, "partitions", len(offsets))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.oldOffsets = offsets
	return nil
}

func (c *Consumer) isRunning() bool { return task.Closed(c.running) }
