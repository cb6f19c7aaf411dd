package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

// refusedBatch is why a batch is refused, with the code that the client gets.
type refusedBatch struct {
	code *kerr.Error
	why  string
}

func (e *refusedBatch) Error() string { return e.why }
func (e *refusedBatch) Unwrap() error { return e.code }

// prepare validates the batch of w and gives it the topic's compression. flush
// is called before a wait for memory that the request's earlier batches may hold.
func (p *produce) prepare(w *producer.Write, flush func()) error {
	h, b := p.handler, record.Batch(w.Batch)
	if err := checkBatch(b, p.request.version); err != nil {
		return err
	}
	ref, err := h.catalog.Partition(w.ID)
	if err != nil {
		return fmt.Errorf("produce to %s: %w", w.ID, err)
	}
	config := ref.Config()
	// A transaction is safe: its coordinator knows whose id it is.
	if id := b.ProducerID(); 0 <= id && id < config.AmbiguousProducerIDs && !b.Transactional() {
		why := fmt.Sprintf("producer id %d may also be another's, from the source of this promoted topic or from this cluster; restart the producer", id)
		return &refusedBatch{kerr.PolicyViolation, why}
	}
	if len(b) > config.MaxMessageBytes {
		return fmt.Errorf("%w: %d bytes, %d are allowed", partition.ErrTooLarge, len(b), config.MaxMessageBytes)
	}
	rewrite := config.Compression.Rewrites(b)
	// Recompression needs the records' size, and the schema rules their ids, so both scan in any case.
	if h.skipValidation && !rewrite && !config.Schemas.On() {
		return nil
	}
	sum, err := validateFor(w.ID.Topic, b, &config, h.schemas)
	if err != nil {
		h.memory.invalid.Add(1)
		return err
	}
	// Retention, time lookups and the timestamp limits trust the header.
	if !config.LogAppendTime {
		record.SetCreateTime(b, sum.MaxTimestamp)
	}
	if !rewrite {
		return nil
	}
	return p.recompress(w, &config, sum.Bytes, flush)
}

// crcFrom is the first byte of a batch that its CRC covers.
const crcFrom = 21

// headerFault is err, of Validate, as the client is to see it. A batch that
// arrived as it was sent is INVALID_RECORD: sending it again would not help.
func headerFault(b record.Batch, err error) error {
	if len(b) >= record.HeaderSize && b.Size() == len(b) && b.Magic() == 2 &&
		checksum.Of(b[crcFrom:]) == b.CRC() {
		return &refusedBatch{kerr.InvalidRecord, err.Error()}
	}
	return err
}

// validate checks every record of b. A broken batch is INVALID_RECORD rather
// than CORRUPT_MESSAGE, which producers would retry until they time out.
func validate(b record.Batch, config *partition.Config, ids schemaCheck) (record.Summary, error) {
	sum, err := b.ScanPrefixes(ids.keys, ids.values)
	switch most := config.MaxDecompressedRecord; {
	case errors.Is(err, record.ErrTooLarge):
		return sum, &refusedBatch{kerr.MessageTooLarge, err.Error() + "; send smaller batches"}
	case err != nil:
		return sum, &refusedBatch{kerr.InvalidRecord, err.Error()}
	case b.Codec() != record.None && most > 0 && sum.LargestRecord > most:
		why := fmt.Sprintf("a record decompresses to %d bytes, max.decompressed.message.bytes is %d", sum.LargestRecord, most)
		return sum, &refusedBatch{kerr.InvalidRecord, why}
	}
	return sum, nil
}

// recompress replaces the batch of w, whose records are plain bytes long. The
// new one is charged until the partition is done with it.
func (p *produce) recompress(w *producer.Write, config *partition.Config, plain int, flush func()) error {
	c := p.request.conn
	// No codec grows its input by more than a sixth.
	room := min(config.MaxMessageBytes, record.HeaderSize+plain+plain/5+256)
	lease := p.handler.memory.recompressed.Lease()
	if !lease.Try(int64(room)) {
		// The request's earlier batches release their leases only once they are appended. Waiting
		// without sending them could deadlock.
		flush()
		if !lease.Wait(int64(room), c.gone) {
			return net.ErrClosed
		}
	}
	buf := record.GetBuffer(room)
	free := func() {
		record.PutBuffer(buf)
		lease.Release()
	}
	out, err := config.Compression.Rewrite(buf, w.Batch, room)
	if err != nil {
		free()
		return err
	}
	done := w.Done
	w.Batch, w.Done = out, func(a partition.Appended) {
		free()
		done(a)
	}
	return nil
}

// schemaCheckTimeout bounds the validation of one batch.
const schemaCheckTimeout = 15 * time.Second

// expanded bounds the batches that are held decompressed. They may wait for the registry,
// so they must not take the decompression pool from other topics.
var expanded = make(chan struct{}, 2)

var errValidationBusy = &refusedBatch{kerr.RequestTimedOut, "too many batches wait for the validation of their schemas"}

// schemaCheck validates the schema ids of one batch. The scan that every batch gets collects
// them, so that most batches are not read twice.
type schemaCheck struct {
	rules        schema.Rules
	keys, values *record.Prefixes // nil without a rule
}

// validateFor is validate, followed by the topic's rules for schemas.
func validateFor(topic string, b record.Batch, config *partition.Config, d *schema.Decoder) (record.Summary, error) {
	ids := newSchemaCheck(config.Schemas)
	sum, err := validate(b, config, ids)
	if err == nil && config.Schemas.On() {
		err = ids.check(d, topic, b)
	}
	return sum, err
}

func newSchemaCheck(rules schema.Rules) schemaCheck {
	c := schemaCheck{rules: rules}
	if rules.Key.On {
		c.keys = &record.Prefixes{Header: schema.KeyHeader}
	}
	if rules.Value.On {
		c.values = &record.Prefixes{Header: schema.ValueHeader}
	}
	return c
}

func (c schemaCheck) check(d *schema.Decoder, topic string, b record.Batch) error {
	if prefixesPass(c.rules.Key, c.keys, d, topic) && prefixesPass(c.rules.Value, c.values, d, topic) {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), schemaCheckTimeout)
	defer cancel()
	if b.Codec() != record.None {
		select {
		case expanded <- struct{}{}:
			defer func() { <-expanded }()
		case <-ctx.Done():
			return errValidationBusy
		}
	}
	records, pooled, err := b.Payload(record.TopicLimits)
	if err != nil {
		return err
	}
	if pooled {
		defer record.PutBuffer(records)
	}
	if b.Codec() != record.None {
		held := schema.WorkPool().Lease()
		held.Resize(int64(cap(records))) // never the overdraft, so it stops nobody while it waits
		defer held.Release()
	}
	it, waits := record.Iterate(records, b.Count()), schema.WorkPool().Stats().Waits
	for it.Next() {
		switch err := c.rules.Check(ctx, d, topic, it.Key(), it.Value(), it.Headers); {
		case schema.Retryable(err):
			return &refusedBatch{kerr.RequestTimedOut, err.Error()} // which producers retry
		case ctx.Err() != nil && schema.WorkPool().Stats().Waits > waits: // the time may have gone to other batches
			return errValidationBusy
		case ctx.Err() != nil:
			return &refusedBatch{kerr.MessageTooLarge, fmt.Sprintf("validating the batch takes more than %v; send smaller ones", schemaCheckTimeout)}
		case err != nil:
			return &partition.BadRecords{Err: partition.ErrInvalidRecord, Records: []partition.BadRecord{{Index: it.OffsetDelta(), Why: fmt.Sprintf("is refused: %.1000s", err)}}}
		}
	}
	return it.Err()
}

// prefixesPass reports whether the ids in front of the records settle the matter.
func prefixesPass(rule schema.Rule, prefixes *record.Prefixes, d *schema.Decoder, topic string) bool {
	if !rule.On {
		return true
	}
	all, ok := prefixes.All()
	ok = ok && !rule.NeedsPayload()
	for i := 0; ok && i < len(all); i++ {
		ok = rule.Check(context.Background(), d, topic, all[i][:], nil) == nil
	}
	return ok
}

// CheckBatch validates a batch that has come by another way than Produce, and charges it to the
// principal's quota. It returns for how long the sender is to be throttled.
func (s *Server) CheckBatch(principal, topic string, b record.Batch, config *partition.Config) (time.Duration, error) {
	if err := checkBatch(b, producedZstd); err != nil {
		return 0, err
	}
	sum, err := validateFor(topic, b, config, s.o.Schemas)
	if err != nil {
		return 0, err
	}
	if !config.LogAppendTime {
		record.SetCreateTime(b, sum.MaxTimestamp)
	}
	if image := s.cluster.catalog.Controller().Image(); image.HasQuotas() && s.o.Quotas != nil {
		return s.o.Quotas.charge(image, producerRate, &client{principal: principal}, float64(len(b)), time.Now()), nil
	}
	return 0, nil
}
