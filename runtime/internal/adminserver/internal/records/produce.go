package records

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
)

const (
	produceTimeout = 10 * time.Second
	// produceBytesMax is above what a request's body holds, so the topic's own limit decides.
	produceBytesMax = 16 << 20
)

// NewRecord is a record to produce. A nil key or value is null.
type NewRecord struct {
	Topic     string            `json:"topic"`
	Partition *int32            `json:"partition,omitempty"`
	Key       *NewRecordBytes   `json:"key,omitempty"`
	Value     *NewRecordBytes   `json:"value,omitempty"`
	Headers   []NewRecordHeader `json:"headers,omitempty"`
}

// NewRecordHeader is a header of a NewRecord.
type NewRecordHeader struct {
	Key   string          `json:"key"`
	Value *NewRecordBytes `json:"value,omitempty"`
}

// NewRecordBytes is text or binary data.
type NewRecordBytes struct {
	Text   string `json:"text,omitempty"`
	Base64 []byte `json:"base64,omitempty"`
	// Subject makes Text JSON, to be encoded with the latest schema of that subject.
	Subject string `json:"subject,omitempty"`
	Message string `json:"message,omitempty"`
}

// ProducedRecord is where a record was stored.
type ProducedRecord struct {
	Partition int32 `json:"partition"`
	Offset    int64 `json:"offset,string"`
}

// Summary is what the audit log may know of r.
func (r *NewRecord) Summary() any { return NewRecord{Topic: r.Topic, Partition: r.Partition} }

// ClientOptions are those of the client for Produce.
func (r *NewRecord) ClientOptions() []kgo.Opt {
	// An idempotent producer would leave its state in the partition for each record.
	opts := []kgo.Opt{
		kgo.DisableIdempotentWrite(), kgo.RecordRetries(0), kgo.UnknownTopicRetries(0), kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(produceBytesMax), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if r.Partition != nil {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	return opts
}

// Encode replaces the JSON of each part that names a subject by its encoding.
func (r *NewRecord) Encode(ctx context.Context, registry *schema.Client, d *schema.Decoder) error {
	parts := []*NewRecordBytes{r.Key, r.Value}
	for _, h := range r.Headers {
		parts = append(parts, h.Value)
	}
	for _, b := range parts {
		if b == nil || b.Subject == "" {
			continue
		}
		encode, err := d.Encoder(ctx, registry, b.Subject, schema.Latest, b.Message)
		if err == nil {
			b.Base64, err = encode([]byte(b.Text))
		}
		if b.Text = ""; err != nil {
			return invalid("cannot encode the record: %w", err)
		}
	}
	return nil
}

// Produce writes r with acks=all. Without a partition, the key chooses it as in Kafka's clients.
func (r *NewRecord) Produce(ctx context.Context, client *kgo.Client) (*ProducedRecord, error) {
	var ambiguous bool
	raw := func(b *NewRecordBytes) []byte {
		if b == nil {
			return nil
		}
		ambiguous = ambiguous || b.Text != "" && len(b.Base64) > 0
		return append([]byte(b.Text), b.Base64...)
	}
	out := &kgo.Record{Topic: r.Topic, Key: raw(r.Key), Value: raw(r.Value)}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: raw(h.Value)})
	}
	switch {
	case r.Topic == "":
		return nil, invalid("topic is missing")
	case ambiguous:
		return nil, invalid("give text or base64, not both")
	}
	ctx, cancel := context.WithTimeout(ctx, produceTimeout)
	defer cancel()
	// Past the client, which would learn of the other nodes and ask any of them next.
	found, err := describe(ctx, client.SeedBrokers()[0], r.Topic)
	if err != nil {
		return nil, err
	}
	if r.Partition != nil {
		if out.Partition = *r.Partition; out.Partition < 0 || int(out.Partition) >= len(found.Partitions) {
			return nil, noPartition(found, out.Partition)
		}
	}
	switch err := client.ProduceSync(ctx, out).FirstErr(); {
	case err == nil:
		return &ProducedRecord{out.Partition, out.Offset}, nil
	case errors.Is(err, kerr.MessageTooLarge):
		return nil, invalid("the record is larger than the topic's max.message.bytes; raise that, or send less")
	case errors.Is(err, kerr.InvalidRecord):
		return nil, invalid("the topic refused the record; a compacted topic needs a key, and one that validates schemas an encoded key or value")
	case errors.Is(err, context.DeadlineExceeded):
		return nil, fmt.Errorf("no acknowledgement after %v; the record may still be written: %w", produceTimeout, err)
	case errors.Is(err, kgo.ErrRecordRetries):
		return nil, localclient.Reword(kerr.LeaderNotAvailable,
			"the leader of partition %d did not acknowledge the record, which may still be written: it is down, or has just changed", out.Partition)
	default:
		return nil, err
	}
}
