package kafka

import (
	"context"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// deliveryTime is how long a delivery from an edge host should take, beyond the latency.
	deliveryTime = 3 * time.Second
	// stopGrace is how long a sink that is stopped goes on sending its delivery.
	stopGrace = 2 * deliveryTime

	minDeliveryBytes, firstDeliveryBytes = 8 << 10, 16 << 10
	// A delivery is at most maxGrowth times as large as one that has succeeded.
	maxGrowth = 4
	// firstEvents is the size of a delivery while the size of events is unknown.
	firstEvents = 16
)

// pace sizes the deliveries of an edge host to its link. Only a whole delivery frees the channel
// and shows in the counters, and a broken connection loses the batches under way. A nil pace
// limits nothing.
type pace struct {
	bytes      int // of the next delivery; at least minDeliveryBytes
	eventBytes int // the average of the last one; 0 before the first
	// latency is what even the smallest delivery takes. Smaller ones are no help against a slow cluster.
	latency time.Duration
}

func newPace() *pace { return &pace{bytes: firstDeliveryBytes} }

// events limits the number of events in a delivery.
func (p *pace) events(most int) int {
	switch {
	case p == nil:
		return most
	case p.eventBytes == 0:
		return min(most, firstEvents)
	}
	return min(most, max(p.bytes/p.eventBytes, 1))
}

// batchBytes limits one batch, which matters when events are larger than expected.
func (p *pace) batchBytes() int {
	if p == nil {
		return batchBytesMax
	}
	return min(2*p.bytes, batchBytesMax)
}

// delivered records the outcome and the size of a delivery.
func (p *pace) delivered(events, bytes int, took time.Duration, err error) {
	if events > 0 {
		p.eventBytes = max(bytes/events, 1)
	}
	if err == nil && events > 0 && (took < p.latency || p.bytes == minDeliveryBytes && bytes <= 2*minDeliveryBytes) {
		p.latency = took
	}
	allowed := p.latency + deliveryTime
	fits := float64(bytes) * allowed.Seconds() / max(took, time.Millisecond).Seconds()
	switch {
	case err != nil:
		p.bytes = min(p.bytes, firstDeliveryBytes) // the next connection may be another link
	case events == 0:
	case took > allowed:
		p.bytes = max(min(p.bytes, int(fits)), minDeliveryBytes)
	default:
		p.bytes = max(p.bytes, int(min(fits, float64(maxGrowth*bytes))))
	}
}

// cancellable is a target behind a link, where a batch may take minutes to send.
type cancellable interface {
	// AppendContext is Append, which fails if ctx ends while the partition cannot have the batch.
	AppendContext(ctx context.Context, a partition.Append)
}

// deliverPaced is deliver on an edge host.
func (k *kafkaHere) deliverPaced(ctx context.Context, batch *api.Batch) error {
	sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, task.Guard(task.Logged(k.env.Log, "Kafka sink stop"), func() {
		if backoff.Sleep(sending, stopGrace) {
			cancel()
		}
	}))()
	began := time.Now()
	k.sentEvents, k.sentBytes = 0, 0
	err := k.deliver(sending, batch)
	k.pace.delivered(k.sentEvents, k.sentBytes, time.Since(began), err)
	return err
}
