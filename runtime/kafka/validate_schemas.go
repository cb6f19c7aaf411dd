package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/record"
)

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
