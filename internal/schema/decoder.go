package schema

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

const (
	// fetchTimeout bounds the fetch of one schema with its references.
	fetchTimeout = 10 * time.Second
	// failureTTL is how long an unknown id or an outage is remembered, so that a scan does not ask for each record.
	failureTTL = time.Second
	// answerTTL is how long other answers hold: a version can be deleted, and a registry replaced.
	answerTTL = 30 * time.Second
	// refreshTimeout bounds the wait for an answer that is only being renewed.
	refreshTimeout = time.Second
	maxMisses      = 1000
	// cacheBytes bounds the cached schemas by their text, and entryBytes more for each.
	cacheBytes = 32 << 20
	entryBytes = 1 << 10
)

// ParseFunc parses a schema that a registry has accepted.
type ParseFunc func(Definition, []Import) (Schema, error)

// Decoder caches the schemas of a registry. It is safe for concurrent use. A nil Decoder has no registry.
type Decoder struct {
	client *Client
	parse  ParseFunc

	mu       sync.RWMutex
	schemas  map[ID]cached
	misses   map[ID]cached
	subjects map[membership]time.Time // until when it holds
	size     int
	outage   cached
}

type cached struct {
	schema Schema
	err    error
	until  time.Time
	digest [sha256.Size]byte // of the texts that were parsed
}

func (c cached) valid() bool { return time.Until(c.until) > 0 }

type membership struct {
	id      ID
	subject string
}

// NewDecoder returns a Decoder that has fetched nothing yet.
func NewDecoder(client *Client, parse ParseFunc) *Decoder {
	return &Decoder{client: client, parse: parse, schemas: map[ID]cached{}, misses: map[ID]cached{}, subjects: map[membership]time.Time{}}
}

// Retryable reports whether err is the registry's fault, and not the record's.
func Retryable(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrNoRegistry)
}

// Schema returns the schema with an id. During an outage the last one stands.
func (d *Decoder) Schema(ctx context.Context, id ID) (Schema, error) {
	if d == nil {
		return nil, ErrNoRegistry
	}
	d.mu.RLock()
	old, known := d.schemas[id]
	if !known {
		old = d.misses[id]
	}
	d.mu.RUnlock()
	if old.valid() {
		return old.schema, old.err
	}
	var v Version
	var imports []Import
	err := d.ask(ctx, known, func(ctx context.Context) (err error) {
		if v, err = d.client.ByID(ctx, id); err == nil {
			imports, err = Imports(v, func(subject string, version int) (Version, error) { return d.client.Version(ctx, subject, version) })
		}
		return err
	})
	switch {
	case err != nil && !Retryable(err):
		d.noteMiss(id, err)
		return nil, err
	case err != nil && !known:
		return nil, err
	}
	c, size := old, 0
	if text := fmt.Append(nil, v.Format(), v.Text, imports); err == nil && sha256.Sum256(text) != old.digest {
		c.digest, size = sha256.Sum256(text), len(text)+entryBytes
		c.schema, c.err = d.parse(v.Definition, imports)
	}
	c.until = time.Now().Add(answerTTL)
	d.remember(size, func() { d.schemas[id] = c })
	return c.schema, c.err
}

// noteMiss keeps unknown ids apart, since any binary key may look like one.
func (d *Decoder) noteMiss(id ID, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if delete(d.schemas, id); len(d.misses) == maxMisses {
		clear(d.misses)
	}
	d.misses[id] = cached{err: err, until: time.Now().Add(failureTTL)}
}

// ask runs requests, unless the registry has just failed. Any refusal but "not found" is an
// outage: a wrong password or URL must not turn records into dead letters.
func (d *Decoder) ask(ctx context.Context, refresh bool, requests func(context.Context) error) error {
	d.mu.RLock()
	outage := d.outage
	d.mu.RUnlock()
	if outage.valid() {
		return outage.err
	}
	timeout := fetchTimeout
	if refresh {
		timeout = refreshTimeout
	}
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := requests(bounded)
	if _, refused := errors.AsType[*Error](err); refused && !errors.Is(err, ErrNotFound) && !Retryable(err) {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if Retryable(err) && ctx.Err() == nil {
		d.mu.Lock()
		d.outage = cached{err: err, until: time.Now().Add(failureTTL)}
		d.mu.Unlock()
	}
	return err
}

func (d *Decoder) remember(size int, store func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.size += size; d.size > cacheBytes {
		clear(d.schemas)
		clear(d.subjects)
		d.size = size
	}
	store()
}

// Open returns the schema and payload of a key or value; see Split.
func (d *Decoder) Open(ctx context.Context, data, header []byte) (Schema, []byte, error) {
	id, payload, ok := Split(data, header)
	if !ok {
		return nil, nil, ErrNoID
	}
	s, err := d.Schema(ctx, id)
	return s, payload, err
}

// JSON decodes a key or value. One without an id is returned as it is.
func (d *Decoder) JSON(ctx context.Context, data, header []byte) ([]byte, error) {
	s, payload, err := d.Open(ctx, data, header)
	switch {
	case errors.Is(err, ErrNoID):
		return data, nil
	case err != nil:
		return nil, err
	}
	return s.Decode(payload)
}

// Decoding says how a key or value with a schema id is shown.
type Decoding struct {
	ID string `json:"id"`
	// Error is why it is shown as bytes, and not as JSON.
	Error string `json:"error,omitempty"`
	// Unavailable says that Error is an outage of the registry.
	Unavailable bool `json:"unavailable,omitempty"`
}

// Decoded reports whether JSON has taken the place of the bytes. It works on nil.
func (d *Decoding) Decoded() bool { return d != nil && d.Error == "" }

// Explain adds to a filter's error why the value was not decoded, if it was not.
func (d *Decoding) Explain(err error) error {
	if err == nil || d == nil || d.Error == "" {
		return err
	}
	return fmt.Errorf("%w (%s)", err, d)
}

func (d *Decoding) String() string {
	if d.Error == "" {
		return "decoded with schema " + d.ID
	}
	return "not decoded with schema " + d.ID + ": " + d.Error
}

// Show returns a key or value as JSON if it can, and else as it is. The Decoding is nil if it has no id.
func (d *Decoder) Show(ctx context.Context, data, header []byte) ([]byte, *Decoding) {
	id, _, ok := Split(data, header)
	if !ok || data == nil {
		return data, nil
	}
	text, err := d.JSON(ctx, data, header)
	if err != nil {
		return data, &Decoding{ID: id.String(), Error: err.Error(), Unavailable: errors.Is(err, ErrUnavailable)}
	}
	return text, &Decoding{ID: id.String()}
}

// Encoder returns a function that makes a key or value of JSON, with a version of a subject
// that the client as may read.
func (d *Decoder) Encoder(ctx context.Context, as *Client, subject string, version int, message string) (func(value []byte) ([]byte, error), error) {
	v, err := as.Version(ctx, subject, version)
	if err != nil {
		return nil, err
	}
	s, err := d.Schema(ctx, ID{Number: v.ID})
	if err != nil {
		return nil, err
	}
	return func(value []byte) ([]byte, error) {
		out, err := s.Encode(AppendID(nil, v.ID), value, message)
		if err != nil {
			return nil, fmt.Errorf("it does not fit version %d of %s: %w", v.Version, v.Subject, err)
		}
		return out, nil
	}, nil
}

// CheckSubject fails unless id is a version of subject. During an outage the last yes stands.
func (d *Decoder) CheckSubject(ctx context.Context, id ID, subject string) error {
	if d == nil {
		return ErrNoRegistry
	}
	key := membership{id, subject}
	d.mu.RLock()
	until, known := d.subjects[key]
	d.mu.RUnlock()
	if known && time.Until(until) > 0 {
		return nil
	}
	err := d.ask(ctx, known, func(ctx context.Context) error {
		subjects, err := d.client.subjectsOf(ctx, id)
		if err == nil && !slices.ContainsFunc(subjects, func(s string) bool { _, name := SplitSubject(s); return name == subject }) {
			return fmt.Errorf("schema %s is not a version of subject %s", id, subject)
		}
		return err
	})
	switch {
	case err == nil, known && Retryable(err):
		size := entryBytes
		if known {
			size = 0
		}
		d.remember(size, func() { d.subjects[key] = time.Now().Add(answerTTL) })
		return nil
	case known:
		d.remember(0, func() { delete(d.subjects, key) })
	}
	return err
}
