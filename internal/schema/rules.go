package schema

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// Rules are what a topic requires of its records. The zero value requires nothing. Edge hosts get them as JSON.
type Rules struct{ Key, Value Rule }

// Rule is what a topic requires of its keys or of its values.
type Rule struct {
	On             bool
	OfKey, Payload bool
	// The subject is named after the record, and may also be after the topic.
	ByRecord, WithTopic bool
}

// ParseRules reads the validated configs of a topic.
func ParseRules(configs map[string]string) Rules {
	on := func(name string) bool { return strings.EqualFold(strings.TrimSpace(configs[name]), "true") }
	key, payload := on("confluent.key.schema.validation"), on("schema.payload.validation")
	rule := func(ofKey, wanted bool, strategy string) Rule {
		if !wanted {
			return Rule{}
		}
		return Rule{true, ofKey, payload, strings.Contains(strategy, "RecordName"), strings.Contains(strategy, "Topic")}
	}
	return Rules{
		rule(true, key, configs["confluent.key.subject.name.strategy"]),
		rule(false, on("confluent.value.schema.validation") || payload && !key, configs["confluent.value.subject.name.strategy"]),
	}
}

// On reports whether anything is required.
func (r Rules) On() bool { return r.Key.On || r.Value.On }

// NeedsPayload reports whether more than the id decides.
func (r Rule) NeedsPayload() bool { return r.Payload || r.ByRecord }

// Check validates a key or value of a topic; see Split. Null passes.
func (r Rule) Check(ctx context.Context, d *Decoder, topic string, data, header []byte) error {
	if !r.On || data == nil {
		return nil
	}
	part := "value"
	if r.OfKey {
		part = "key"
	}
	if err := r.check(ctx, d, topic, data, header); err != nil {
		return fmt.Errorf("topic %s validates schemas, and refuses the %s: %w", topic, part, err)
	}
	return nil
}

func (r Rule) check(ctx context.Context, d *Decoder, topic string, data, header []byte) error {
	id, payload, ok := Split(data, header)
	if !ok {
		return ErrNoID
	}
	q := query{valueSchemas, id, topic}
	if r.OfKey {
		q.kind = keySchemas
	}
	if !r.ByRecord {
		if err := d.CheckSubject(ctx, id, q.subject()); err != nil || !r.Payload {
			return err
		}
	}
	a, err := d.get(ctx, q)
	if err == nil && r.ByRecord {
		a, err = r.byRecordName(ctx, d, topic, a, payload)
	}
	if err != nil || !r.Payload {
		return err
	}
	c, err := a.writer(ctx, payload)
	if err != nil {
		return err
	}
	return c.validate(ctx, payload)
}

// byRecordName keeps the schemas that are in the subject of their record's name, at least one.
func (r Rule) byRecordName(ctx context.Context, d *Decoder, topic string, a *answer, payload []byte) (_ *answer, why error) {
	kept := new(answer)
	for _, h := range a.holders {
		switch err := r.checkRecordName(ctx, d, topic, h, payload); {
		case Retryable(err):
			return nil, err
		case err != nil:
			why = cmp.Or(why, err)
		default:
			kept.holders = append(kept.holders, h)
		}
	}
	if len(kept.holders) == 0 {
		return nil, why
	}
	return kept, nil
}

func (r Rule) checkRecordName(ctx context.Context, d *Decoder, topic string, h holder, payload []byte) error {
	if h.parsed.err != nil {
		return h.parsed.err
	}
	c := candidate{Schema: h.parsed.schemas[0], format: h.parsed.format}
	subject := c.RecordName(payload)
	if subject == "" && c.format == Protobuf {
		return cmp.Or(c.validate(ctx, payload), errNotOf(h.id, subject)) // which says what is wrong with the indexes
	}
	if r.WithTopic {
		subject = topic + "-" + subject
	}
	in, err := d.get(ctx, query{membership, h.id, subject})
	if err == nil && !slices.ContainsFunc(in.holders, func(member holder) bool { return member.context == h.context }) {
		return errNotOf(h.id, subject)
	}
	return err
}

// Check validates a record.
func (r Rules) Check(ctx context.Context, d *Decoder, topic string, key, value []byte, headers iter.Seq2[[]byte, []byte]) error {
	var keyID, valueID []byte
	for name, id := range headers {
		switch string(name) {
		case KeyHeader:
			keyID = id
		case ValueHeader:
			valueID = id
		}
	}
	if err := r.Key.Check(ctx, d, topic, key, keyID); err != nil {
		return err
	}
	return r.Value.Check(ctx, d, topic, value, valueID)
}
