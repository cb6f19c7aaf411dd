package kafkaclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// handleErrors reacts to the errors of a poll, while rebalances are blocked. None of them
// ends the client: a new one would lose its member ID and wait for the old to time out.
func (c *Consumer) handleErrors(ctx context.Context, client *kgo.Client, fetches kgo.Fetches) {
	outOfRange := map[string][]int32{}
	fetches.EachError(func(topic string, index int32, err error) {
		var session *kgo.ErrGroupSession
		var loss *kgo.ErrDataLoss
		switch partition := (Partition{topic, index}); {
		case errors.As(err, &session):
			c.session.polled(session.Err)
		case errors.Is(err, context.Canceled):
			return
		case errors.As(err, &loss):
			c.truncated(partition, loss)
		case errors.Is(err, kerr.OffsetOutOfRange):
			outOfRange[topic] = append(outOfRange[topic], index)
		case errors.Is(err, kerr.UnknownTopicID):
			c.mu.Lock()
			c.subscription.stale = true
			c.mu.Unlock()
		case errors.Is(err, kgo.ErrMaxDecompress):
			c.health.failForGood(partition, err)
		default:
			c.health.fail(partition, err)
		}
		if c.cfg.OnError != nil {
			c.cfg.OnError()
		}
	})
	for topic, indexes := range outOfRange {
		c.reset(ctx, client, topic, indexes)
	}
}

// truncated follows franz-go to where a partition's log diverges from what was read.
func (c *Consumer) truncated(partition Partition, loss *kgo.ErrDataLoss) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p := c.progress(partition); !p.outdated {
		c.cfg.Log.Warn("partition was truncated; resuming where it diverges", "partition", partition.String(), "was", loss.ConsumedTo, "offset", loss.ResetTo)
		c.jump(partition, p.next.at(loss.ResetTo, none))
	}
}

// reset moves partitions whose position is outside their log. If that fails, the next
// fetch reports them again.
func (c *Consumer) reset(ctx context.Context, client *kgo.Client, topic string, indexes []int32) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	starts, listErr := kadm.NewClient(c.monitor.client).ListStartOffsets(ctx, topic)
	moves := map[int32]kgo.EpochOffset{}
	for _, index := range indexes {
		partition := Partition{topic, index}
		c.mu.Lock()
		p := *c.progress(partition)
		c.mu.Unlock()
		if !p.owned || p.outdated {
			continue
		}
		offset, err := listed(starts, listErr, partition)
		if err == nil {
			offset, err = c.resetOffset(ctx, partition, p, offset)
		}
		if err != nil {
			c.health.fail(partition, fmt.Errorf("offset %d is out of range: %w", p.next.Offset, err))
			continue
		}
		if p.next.Offset > 0 {
			c.cfg.Log.Warn("offset is out of range: records were deleted or the partition was truncated", "partition", partition.String(),
				"was", p.next.Offset, "offset", offset, "auto.offset.reset", c.cfg.Reset)
		}
		if p.next.Offset != none && offset > p.next.Offset && !c.cfg.Trimmed {
			c.health.noteSkipped(fmt.Sprintf("skipped offsets %d to %d of %s, as the position was deleted before it was read; raise the topic's retention",
				p.next.Offset, offset-1, partition))
		}
		c.mu.Lock()
		c.jump(partition, p.next.at(offset, none))
		c.mu.Unlock()
		c.health.clear(partition)
		moves[index] = kgo.EpochOffset{Epoch: none, Offset: offset}
	}
	if len(moves) > 0 {
		client.SetOffsets(map[string]map[int32]kgo.EpochOffset{topic: moves})
	}
}

// resetOffset applies auto.offset.reset to a partition whose log begins at start. Unlike
// in Java, "latest" skips no record that was written after the position.
func (c *Consumer) resetOffset(ctx context.Context, partition Partition, p progress, start int64) (int64, error) {
	switch {
	case c.cfg.Reset == "none":
		return 0, errors.New("auto.offset.reset is none; move the group's offset or change the setting")
	case c.cfg.Reset != "latest", p.next.Offset < start && (!c.cfg.Compat || p.consumed || p.next.Offset <= 0):
		return start, nil
	}
	origin, existed := c.subscription.origin[partition]
	if !c.cfg.Compat && !p.consumed && origin.Offset != p.next.Offset {
		return start, nil // nothing tells since when the log has other records than those that were read
	}
	ends, err := c.monitor.listEnds(ctx, partition.Topic)
	end, err := listed(ends, err, partition)
	if err != nil {
		return 0, err
	}
	if existed && !p.consumed && !origin.replacedBy(p.next) && origin.Offset != p.next.Offset && start <= origin.Offset && origin.Offset <= end {
		return origin.Offset, nil // the group's offset was out of range from the start
	}
	newer, err := kadm.NewClient(c.monitor.client).ListOffsetsAfterMilli(ctx, max(p.since.UnixMilli(), 0), partition.Topic)
	first, err := listed(newer, err, partition)
	return min(first, end), err
}

// listed picks one partition's offset from a listing that may have failed in part.
func listed(offsets kadm.ListedOffsets, err error, partition Partition) (int64, error) {
	o, ok := offsets.Lookup(partition.Topic, partition.Index)
	switch {
	case ok && o.Err == nil && o.Offset >= 0:
		return o.Offset, nil
	case ok && o.Err != nil:
		return 0, o.Err
	case err != nil:
		return 0, explain(err)
	}
	return 0, errors.New("the broker listed no offset")
}
