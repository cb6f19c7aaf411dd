package standin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/persistence/record"
)

// quickClient finds new topics and restarted nodes soon, so that the test's own client adds
// little to the recovery time.
func quickClient(brokers []string, options ...kgo.Opt) (*kgo.Client, error) {
	const soon = 100 * time.Millisecond
	return kgo.NewClient(append(options, kgo.SeedBrokers(brokers...), kgo.ClientID("sluice-test"), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(soon), kgo.MetadataMaxAge(2*soon), kgo.FetchMaxWait(2*soon),
		kgo.RetryBackoffFn(func(int) time.Duration { return soon }))...)
}

// kafkaProducer produces to the topic of a source or channel. The headers key and timestamp
// become those of the record.
type kafkaProducer struct {
	client      *kgo.Client
	topic       string
	topicHeader string            // names another topic
	flumeFormat bool              // values are Avro events, with all headers
	headers     map[string]string // the record header for an event header; nil passes all
}

func (c *component) produce(f *kafkaProducer, brokers []string) {
	if len(brokers) == 0 {
		return
	}
	// Records without a key stay in one partition, and so in order.
	byKey := kgo.StickyKeyPartitioner(nil)
	partitioner := kgo.BasicConsistentPartitioner(func(topic string) func(*kgo.Record, int) int {
		keyed := byKey.ForTopic(topic)
		return func(r *kgo.Record, n int) int {
			if r.Key == nil {
				return 0
			}
			return keyed.Partition(r, n)
		}
	})
	var err error
	if f.client, err = quickClient(brokers, kgo.RecordPartitioner(partitioner), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0)); c.ok(err) {
		c.feed(f, 0, true, true)
	}
}

func (f *kafkaProducer) check(e Event) error {
	if f.flumeFormat || f.headers == nil {
		return nil
	}
	allowed := append([]string{"key", "timestamp"}, slices.Sorted(maps.Keys(f.headers))...)
	if f.topicHeader != "" {
		allowed = append(allowed, f.topicHeader)
	}
	return onlyHeaders(e, "a Kafka record", allowed...)
}

func (f *kafkaProducer) record(e Event) *kgo.Record {
	r := &kgo.Record{Topic: f.topic, Value: []byte(e.Body)}
	if f.flumeFormat {
		event := batchOf(e)
		defer event.Release()
		r.Value = event.AppendFlumeEvent(nil, 0)
	}
	for _, name := range slices.Sorted(maps.Keys(e.Headers)) {
		value := e.Headers[name]
		switch ms, err := strconv.ParseInt(value, 10, 64); {
		case name == "key":
			r.Key = []byte(value)
		case name == "timestamp" && err == nil:
			r.Timestamp = time.UnixMilli(ms)
		case name == f.topicHeader:
			r.Topic = value
		case f.headers == nil || f.headers[name] != "":
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: cmp.Or(f.headers[name], name), Value: []byte(value)})
		}
	}
	return r
}

func (f *kafkaProducer) send(ctx context.Context, events []Event, outcomes []Outcome) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	type result struct {
		i   int
		err error
	}
	// ProduceSync would wait beyond ctx for a record that is in flight.
	results := make(chan result, len(events))
	fill(outcomes, Unknown)
	for i, e := range events {
		f.client.Produce(ctx, f.record(e), func(_ *kgo.Record, err error) { results <- result{i, err} })
	}
	var failure error
	for range events {
		select {
		case r := <-results:
			if failure = cmp.Or(failure, r.err); r.err == nil {
				outcomes[r.i] = Acknowledged
			}
		case <-ctx.Done():
			return errors.Join(failure, ctx.Err())
		}
	}
	return failure
}

func (f *kafkaProducer) close() error {
	f.client.Close()
	return nil
}

// consume collects the committed records of the topics for which wanted is true.
func (c *component) consume(brokers []string, flumeFormat bool, wanted func(topic string) bool) {
	if len(brokers) == 0 {
		return
	}
	client, err := quickClient(brokers, kgo.ConsumeRegex(), kgo.ConsumeTopics(".*"), kgo.ConsumeExcludeTopics("^__"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if !c.ok(err) {
		return
	}
	box := &inbox{}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			fetches := client.PollFetches(context.Background()) // it retries after errors
			if fetches.IsClientClosed() {
				return
			}
			for r := range fetches.RecordsAll() {
				if wanted(r.Topic) {
					box.add(recordArrival(r, flumeFormat))
				}
			}
		}
	})
	c.onClose(func() error {
		client.Close()
		running.Wait()
		return nil
	})
	c.collect(box)
}

func recordArrival(r *kgo.Record, flumeFormat bool) Arrival {
	a := Arrival{Body: string(r.Value), Headers: map[string]string{}}
	if flumeFormat {
		event := record.NewSlab(len(r.Value))
		defer event.Release()
		if i, err := event.AddFlumeEvent(r.Value); err == nil {
			a = arrivalOf(event, i)
		}
	}
	for _, h := range r.Headers {
		a.Headers[h.Key] = string(h.Value)
	}
	a.Topic, a.Key = r.Topic, string(r.Key)
	return a
}
