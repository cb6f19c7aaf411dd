package capacity

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/load/loadgen"
	"github.com/sluicehq/sluice/internal/load/measure"
)

// consume reads a topic from its start, as far as there is something and a
// stage lasts.
func (k *kafkaCapacity) consume(ctx context.Context, topic string, records int64) (flow, error) {
	if records == 0 {
		return flow{}, errors.New("the producer stage wrote no records to read")
	}
	ctx, cancel := context.WithTimeout(ctx, k.length()+firstMax)
	defer cancel()
	return k.read(ctx, topic, func(a arrivals) bool { return a.now.done >= records || a.now.at.Sub(a.first.at) > k.length() })
}

// read measures a consumer from the start of a topic until it has enough.
func (k *kafkaCapacity) read(ctx context.Context, topic string, enough func(arrivals) bool, options ...kgo.Opt) (flow, error) {
	cl, err := k.client(append(options, kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))...)
	if err != nil {
		return flow{}, err
	}
	defer cl.Close()
	began := seen{at: time.Now(), cpu: measure.OwnCPU()}
	var last arrivals
	err = loadgen.Consume(ctx, cl, func() bool { return enough(last) }, func(fs kgo.Fetches) error {
		last.add(int64(fs.NumRecords()))
		return kafkaclient.FetchError(fs)
	})
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("read %s: %w", topic, err)
	}
	if err != nil {
		return flow{}, err
	}
	return last.flow(began, k.run.asked.Size), nil
}

// arrivals are what a consumer or a sink has got: at first, and by now.
type arrivals struct{ first, now seen }

func (a *arrivals) add(records int64) {
	if records <= 0 {
		return
	}
	a.now = seen{time.Now(), measure.OwnCPU(), a.now.done + records}
	if a.first.done == 0 {
		a.first = a.now
	}
}

// flow is what came after the first fetch, until which a client has to find its
// way; what came in few fetches counts from the beginning.
func (a *arrivals) flow(began seen, size int) flow {
	from := a.first
	if a.now.done-from.done < a.now.done/2 {
		from = began
	}
	return flow{a.now.done - from.done, size, a.now.at.Sub(from.at), a.now.cpu - from.cpu}
}

// both produces and consumes at the same time, and counts what arrives.
func (k *kafkaCapacity) both(ctx context.Context) (flow, error) {
	reading, cancel := context.WithTimeout(ctx, 2*k.length()+firstMax)
	defer cancel()
	var arrived flow
	var readErr error
	var total atomic.Int64 // how many records there are, once that is known
	total.Store(math.MaxInt64)
	read := make(chan struct{})
	go func() {
		defer close(read)
		arrived, readErr = k.read(reading, wholeTopic, func(a arrivals) bool { return a.now.done >= total.Load() }, kgo.FetchMaxWait(100*time.Millisecond))
	}()
	written, err := k.produce(ctx, wholeTopic)
	if err != nil {
		cancel()
		<-read
		return flow{}, err
	}
	total.Store(written.records)
	<-read
	return arrived, readErr
}
