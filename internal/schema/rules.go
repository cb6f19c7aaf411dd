package schema

import (
	"context"
	"fmt"
	"iter"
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
	if err := r.check(ctx, d, topic, part, data, header); err != nil {
		return fmt.Errorf("topic %s validates schemas, and refuses the %s: %w", topic, part, err)
	}
	return nil
}

func (r Rule) check(ctx context.Context, d *Decoder, topic, part string, data, header []byte) error {
	id, payload, ok := Split(data, header)
	if !ok {
		return ErrNoID
	}
	subject := topic + "-" + part
	if r.ByRecord {
		s, err := d.Schema(ctx, id)
		if err != nil {
			return err
		}
		if subject = s.RecordName(payload); r.WithTopic {
			subject = topic + "-" + subject
		}
	}
	if err := d.CheckSubject(ctx, id, subject); err != nil || !r.Payload {
		return err
	}
	s, err := d.Schema(ctx, id)
	if err != nil {
		return err
	}
	return s.Validate(payload)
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
