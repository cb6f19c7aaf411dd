package schema

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Record is a key and a value, each with its header; see Split.
type Record struct{ Key, KeyID, Value, ValueID []byte }

// likeNumber reports whether a key has the size of a long, a double or a UUID.
func likeNumber(key []byte) bool { return len(key) == 8 || len(key) == 16 }

// Key decodes the key of r. The error is ErrNoID if no registry's serializer wrote it: any binary
// key may begin with a zero and spell an id, so the id's subjects must be related to the topic's keys.
func (t TopicDecoder) Key(ctx context.Context, r Record) ([]byte, error) {
	id, payload, ok := Split(r.Key, r.KeyID)
	if !ok {
		return nil, ErrNoID
	}
	_, _, certain := Split(nil, r.KeyID)
	a, err := t.d.get(ctx, query{keySchemas, id, t.topic})
	switch {
	case err != nil && certain:
		return nil, err
	case err != nil:
		return nil, t.unknownKey(ctx, r.Key, err)
	}
	c, err := a.writer(ctx, payload)
	if !certain && !a.holders[0].has(t.topic+"-key") {
		err = t.foreignKey(ctx, a, c, r, err)
	}
	if err != nil {
		return nil, err
	}
	return c.decode(ctx, payload)
}

func (t TopicDecoder) hasSubject(ctx context.Context, suffix string) (bool, error) {
	if t.topic == "" {
		return false, nil
	}
	a, err := t.d.get(ctx, query{kind: existence, name: t.topic + suffix})
	return err == nil && len(a.holders) > 0, err
}

// unknownKey is the error for a key whose id could not be looked up.
func (t TopicDecoder) unknownKey(ctx context.Context, key []byte, why error) error {
	switch {
	case errors.Is(why, ErrNoRegistry):
		return ErrNoID
	case Retryable(why) && (!likeNumber(key) || !isMissing(why)):
		return why
	}
	if typed, err := t.hasSubject(ctx, "-key"); typed || err != nil {
		return cmp.Or(err, why)
	}
	return ErrNoID
}

// foreignKey returns nil if c wrote a key although it is not in the subject TOPIC-key. err is that of choosing c.
func (t TopicDecoder) foreignKey(ctx context.Context, a *answer, c candidate, r Record, err error) error {
	id, payload, _ := Split(r.Key, nil)
	if err == nil && c.format == JSON {
		_, err = c.decode(ctx, payload) // serializers do not validate by default
	} else if err == nil {
		err = c.fit(ctx, payload)
	}
	switch {
	case Retryable(err), errors.Is(err, ErrAmbiguous) && !likeNumber(r.Key):
		return err
	case err != nil:
		return ErrNoID
	}
	some := func(is func(subject string) bool) bool { return slices.ContainsFunc(c.subjects, is) }
	valueID, _, _ := Split(r.Value, r.ValueID)
	switch {
	case c.subjects != nil && !c.has(t.topic+"-value") && !some(func(s string) bool { return !strings.HasSuffix(s, "-value") }):
		return ErrNoID
	case !likeNumber(r.Key), some(func(s string) bool { return !ofTopic(s) && strings.Contains(strings.ToLower(s), "key") }):
		return nil
	case c.subjects == nil && id != valueID: // the registry does not say
		return nil
	}
	if byTopic, err := t.hasSubject(ctx, "-value"); byTopic || err != nil {
		return cmp.Or(err, ErrNoID)
	}
	if name := c.RecordName(payload); id != valueID && (c.has(name) || c.has(t.topic+"-"+name)) {
		return nil
	}
	if copied, err := t.isCopy(ctx, a, c, r); copied || err != nil {
		return err
	}
	return ErrNoID
}

// isCopy reports whether r has the key and value schemas of one other topic. A tombstone goes by the last value.
func (t TopicDecoder) isCopy(ctx context.Context, a *answer, key candidate, r Record) (copied bool, _ error) {
	ofKeys := where(key.subjects, func(s string) bool { return strings.HasSuffix(s, "-key") })
	id, _, typed := Split(r.Value, r.ValueID)
	switch last := a.copied.Load(); {
	case len(ofKeys) == 0, t.topic == "":
		return len(ofKeys) > 0, nil
	case typed:
		value, err := t.d.get(ctx, query{keySchemas, id, ""}) // that kind has the subjects
		if err != nil {
			return false, err
		}
		for _, h := range value.holders {
			copied = copied || h.context == key.context && slices.ContainsFunc(ofKeys, func(s string) bool { return h.has(strings.TrimSuffix(s, "key") + "value") })
		}
	case len(r.Value) == 0 && last != nil:
		return *last, nil
	case len(r.Value) == 0:
		return false, fmt.Errorf("%w: the key is binary, or has schema %s of %s; if the latter, register that under %s-key", ErrAmbiguous, key.id, ofKeys[0], t.topic)
	}
	a.copied.Store(&copied)
	return copied, nil
}
