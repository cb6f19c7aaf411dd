package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// The same loads on JetStream, through its own client: file storage, published
// asynchronously. Alone it has one stream whatever the number of partitions; of
// several nodes it gets a stream for each partition, and every message stands for
// a batch: as many are on their way as Kafka's producers may have.

const (
	pendingMax = 4000
	// kafkaWindow is how many batches of a partition an idempotent producer has on their way at most.
	kafkaWindow = 5
)

func (l load) streams() []string {
	if l.replicas == 1 {
		return []string{l.topic}
	}
	var names []string
	for i := range l.partitions {
		names = append(names, fmt.Sprint(l.topic, "-", i))
	}
	return names
}

func (l load) jetCreate(ctx context.Context) error {
	_, err := l.stream(ctx, func(ctx context.Context, js jetstream.JetStream) (time.Duration, error) {
		for _, name := range l.streams() {
			if err := l.jetCreateOne(ctx, js, name); err != nil {
				return 0, err
			}
		}
		return 0, nil
	})
	return err
}

func (l load) jetCreateOne(ctx context.Context, js jetstream.JetStream, name string) error {
	for {
		one, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, err := js.CreateStream(one, jetstream.StreamConfig{Name: name, Subjects: []string{name}, Storage: jetstream.FileStorage, Replicas: l.replicas})
		cancel()
		if err == nil || l.replicas == 1 {
			return err
		}
		select { // the nodes have not all found each other
		case <-ctx.Done():
			return err
		case <-time.After(retryEvery):
		}
	}
}

func (l load) stream(ctx context.Context, do func(context.Context, jetstream.JetStream) (time.Duration, error)) (time.Duration, error) {
	nc, err := nats.Connect("nats://" + strings.Join(l.addrs, ",nats://"))
	if err != nil {
		return 0, err
	}
	defer nc.Close()
	pending := pendingMax
	if l.replicas > 1 {
		pending = kafkaWindow * l.partitions * l.producers
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	refused := func(_ jetstream.JetStream, _ *nats.Msg, err error) { fail(err) }
	js, err := jetstream.New(nc, jetstream.WithPublishAsyncMaxPending(pending), jetstream.WithPublishAsyncErrHandler(refused))
	if err != nil {
		return 0, err
	}
	return do(ctx, js)
}

func (l load) jetProduce(ctx context.Context) (time.Duration, error) {
	values, names := l.payloads(), l.streams()
	return l.stream(ctx, func(ctx context.Context, js jetstream.JetStream) (time.Duration, error) {
		began := time.Now()
		for i := range l.records {
			for {
				_, err := js.PublishAsync(names[i%len(names)], values[i%len(values)])
				if errors.Is(err, jetstream.ErrTooManyStalledMsgs) {
					time.Sleep(time.Millisecond)
					continue
				}
				if err != nil {
					return 0, err
				}
				break
			}
		}
		select {
		case <-js.PublishAsyncComplete():
		case <-ctx.Done():
		}
		return time.Since(began), context.Cause(ctx)
	})
}

func (l load) jetCount(ctx context.Context) (n int, err error) {
	_, err = l.stream(ctx, func(ctx context.Context, js jetstream.JetStream) (time.Duration, error) {
		for _, name := range l.streams() {
			s, err := js.Stream(ctx, name)
			if err != nil {
				return 0, err
			}
			n += int(s.CachedInfo().State.Msgs)
		}
		return 0, nil
	})
	return n, err
}

func (l load) jetConsume(ctx context.Context) (time.Duration, error) {
	return l.stream(ctx, func(ctx context.Context, js jetstream.JetStream) (time.Duration, error) {
		began := time.Now()
		c, err := js.OrderedConsumer(ctx, l.topic, jetstream.OrderedConsumerConfig{})
		if err != nil {
			return 0, err
		}
		it, err := c.Messages(jetstream.PullMaxMessages(4000))
		if err != nil {
			return 0, err
		}
		defer it.Stop()
		for range l.records {
			if _, err := it.Next(); err != nil {
				return 0, err
			}
		}
		return time.Since(began), nil
	})
}
