package kafkaclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// wholeGroup is the key of a failure of the group session.
var wholeGroup = Partition{Index: -2}

// failureExpiry is when a fetch error that has not recurred is forgotten: an idle
// partition gives no sign that it works again.
const failureExpiry = 15 * time.Second

// consumerHealth holds the current failures of a Consumer, and logs each once.
type consumerHealth struct {
	log      *slog.Logger
	mu       sync.Mutex
	failures map[Partition]failure
	skipped  string // see Consumer.Skipped
}

type failure struct {
	*health.Problem
	expires time.Time // zero: it lasts until cleared
}

// fail notes an error that franz-go retries.
func (h *consumerHealth) fail(partition Partition, err error) {
	if partition == wholeGroup {
		h.note(partition, err.Error(), time.Time{})
		return
	}
	h.note(partition, readFailure(partition, err), time.Now().Add(failureExpiry))
}

// failForGood notes an error after which the partition is not fetched any more.
func (h *consumerHealth) failForGood(partition Partition, err error) {
	h.note(partition, readFailure(partition, err), time.Time{})
}

func readFailure(partition Partition, err error) string {
	switch err = clientprops.Explain(err); {
	case partition.Topic == "":
		return fmt.Sprintf("cannot fetch: %v", err)
	case partition.Index < 0:
		return fmt.Sprintf("cannot read topic %s: %v", partition.Topic, err)
	}
	return fmt.Sprintf("cannot read %s: %v", partition, err)
}

func (h *consumerHealth) note(partition Partition, reason string, expires time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire()
	before := h.failures[partition].Problem
	if before == nil {
		h.log.Warn("Kafka consumer failed", "err", reason)
	}
	if h.failures == nil {
		h.failures = map[Partition]failure{}
	}
	h.failures[partition] = failure{health.After(before, errors.New(reason), time.Now()), expires}
}

func (h *consumerHealth) clear(partition Partition) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.failures, partition)
}

// expire forgets old failures. h.mu is held.
func (h *consumerHealth) expire() {
	now := time.Now()
	maps.DeleteFunc(h.failures, func(_ Partition, f failure) bool { return !f.expires.IsZero() && now.After(f.expires) })
}

// problem is the oldest failure.
func (h *consumerHealth) problem() (oldest *health.Problem) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.expire()
	for _, f := range h.failures {
		if oldest == nil || f.Since.Before(oldest.Since) {
			oldest = f.Problem
		}
	}
	return oldest
}

// SkippedPrefix begins a reason that is no failure: the component runs on, and health warns of it.
const SkippedPrefix = "records are missing: "

func (h *consumerHealth) noteSkipped(what string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.skipped = SkippedPrefix + what
}

// SkipReporter is a source that reads with a Consumer.
type SkipReporter interface {
	// Skipped is Consumer.Skipped.
	Skipped() string
}

// SkipProblem names the records that r had to skip; nil if there are none.
func SkipProblem(r SkipReporter) *health.Problem {
	if skipped := r.Skipped(); skipped != "" {
		return &health.Problem{Reason: skipped}
	}
	return nil
}

// Skipped describes the latest records that were deleted or broken, and so not delivered; "" if none were.
func (c *Consumer) Skipped() string {
	c.health.mu.Lock()
	defer c.health.mu.Unlock()
	return c.health.skipped
}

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
