package harness

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
)

// topics writes and reads the topics that a test names. Its client starts on first use.
type topics struct {
	brokers []string
	polling sync.WaitGroup

	mu     sync.Mutex
	client *kgo.Client
	read   map[string]*topicLog
}

// topicLog is what has been read of one topic.
type topicLog struct {
	arrivals []standin.Arrival
	next     map[int32]int64 // by partition
}

func (t *topics) options(more ...kgo.Opt) []kgo.Opt {
	return append(more, kgo.SeedBrokers(t.brokers...), kgo.DisableClientMetrics(), kgo.KeepControlRecords(), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }))
}

func (t *topics) connect() (*kgo.Client, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.client != nil {
		return t.client, nil
	}
	client, err := kgo.NewClient(t.options(kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.AllowIdempotentProduceCancellation(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	if err != nil {
		return nil, err
	}
	t.client, t.read = client, map[string]*topicLog{}
	t.polling.Go(func() {
		for fetches := client.PollFetches(context.Background()); !fetches.IsClientClosed(); fetches = client.PollFetches(context.Background()) {
			fetches.EachRecord(t.add)
		}
	})
	return client, nil
}

func (t *topics) add(r *kgo.Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	log := t.read[r.Topic]
	if log.next[r.Partition] = r.Offset + 1; r.Attrs.IsControl() {
		return
	}
	a := standin.Arrival{Time: time.Now(), Body: string(r.Value), Topic: r.Topic, Key: string(r.Key), Headers: map[string]string{}}
	for _, h := range r.Headers {
		a.Headers[h.Key] = string(h.Value)
	}
	log.arrivals = append(log.arrivals, a)
}

func (t *topics) produce(ctx context.Context, topic string, events []testfile.Event) ([]standin.Outcome, error) {
	outcomes := make([]standin.Outcome, len(events))
	client, err := t.connect()
	if err != nil {
		return outcomes, err
	}
	records := make([]*kgo.Record, len(events))
	for i, e := range events {
		records[i] = &kgo.Record{Topic: topic, Value: []byte(e.Body)}
		if e.Key != nil {
			records[i].Key = []byte(*e.Key)
		}
		for name, value := range e.Headers {
			records[i].Headers = append(records[i].Headers, kgo.RecordHeader{Key: name, Value: []byte(value)})
		}
	}
	results := client.ProduceSync(ctx, records...)
	for _, result := range results { // in the order of their answers
		i := slices.Index(records, result.Record)
		if outcomes[i] = standin.Acknowledged; result.Err != nil {
			outcomes[i] = standin.Unknown
		}
	}
	return outcomes, results.FirstErr()
}

func (t *topics) arrivals(topic string) ([]standin.Arrival, error) {
	client, err := t.connect()
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.read[topic] == nil {
		t.read[topic] = &topicLog{next: map[int32]int64{}}
		client.AddConsumeTopics(topic)
	}
	return slices.Clip(t.read[topic].arrivals), nil
}

// unread says which topic has not been read to its end; "" if all have.
func (t *topics) unread(ctx context.Context) string {
	t.mu.Lock()
	client := t.client
	t.mu.Unlock()
	if client == nil || len(client.GetConsumeTopics()) == 0 {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, statusMax)
	defer cancel()
	ends, err := kadm.NewClient(client).ListEndOffsets(ctx, client.GetConsumeTopics()...)
	if err != nil {
		return "the topics' end offsets are not known: " + err.Error()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	unread := ""
	ends.Each(func(end kadm.ListedOffset) {
		if end.Err != nil || t.read[end.Topic].next[end.Partition] < end.Offset {
			unread = "topic " + end.Topic + " has not been read to its end"
		}
	})
	return unread
}

func (t *topics) close() {
	if t.client != nil {
		t.client.Close()
		t.polling.Wait()
	}
}

// ErrUnreadable is a corrupt record that the cluster has not served from another copy.
var ErrUnreadable = errors.New("cannot be read")

// reread fetches a corrupt record as a consumer would. The topology has usually read it
// already, so without this nothing would meet the damage.
func (t *topics) reread(ctx context.Context, r chaos.Record) error {
	client, err := kgo.NewClient(t.options(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{r.Topic: {r.Partition: kgo.NewOffset().At(*r.Offset)}}))...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, injectMax)
	defer cancel()
	for ctx.Err() == nil {
		if client.PollFetches(ctx).NumRecords() > 0 {
			return nil
		}
	}
	return fmt.Errorf("%s %w %v after it was corrupted", r, ErrUnreadable, injectMax)
}

// schemas converts between the JSON of a test file and records with the declared schemas.
type schemas struct {
	decoder  *schema.Decoder
	encoders map[string]func([]byte) ([]byte, error) // by subject
}

// load fetches all schemas before a fault can take the registry away.
func (s *schemas) load(ctx context.Context, address string, subjects []string) error {
	client, err := schema.NewClient("http://"+address, "")
	if err != nil {
		return err
	}
	s.decoder, s.encoders = schema.NewDecoder(client, formats.Parse), map[string]func([]byte) ([]byte, error){}
	for _, subject := range subjects {
		if s.encoders[subject], err = s.decoder.Encoder(ctx, client, subject, schema.Latest, ""); err != nil {
			return fmt.Errorf("read schema %s: %w", subject, err)
		}
	}
	return nil
}

func (s *schemas) encode(e testfile.Event) (_ testfile.Event, err error) {
	if e.Body, err = s.encodeText(e.Subjects.Body, e.Body); err != nil || e.Key == nil {
		return e, err
	}
	key, err := s.encodeText(e.Subjects.Key, *e.Key)
	e.Key = &key
	return e, err
}

func (s *schemas) encodeText(subject, text string) (string, error) {
	if subject == "" {
		return text, nil
	}
	if s.encoders[subject] == nil {
		return "", fmt.Errorf("schema %s references a subject that the topology does not declare", subject)
	}
	data, err := s.encoders[subject]([]byte(text))
	return string(data), err
}

// Decoded is a body or key as JSON if it has the id of a declared schema, and else as it is.
func (h *Harness) Decoded(ctx context.Context, data string) string {
	shown, _ := h.schemas.decoder.Show(ctx, []byte(data), nil)
	return string(shown)
}
