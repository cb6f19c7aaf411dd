package kafkaclient

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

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

// Skipped describes the latest records that were deleted or broken, and so not delivered; "" if none were.
func (c *Consumer) Skipped() string {
	c.health.mu.Lock()
	defer c.health.mu.Unlock()
	return c.health.skipped
}
