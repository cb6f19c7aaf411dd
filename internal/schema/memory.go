package schema

import (
	"context"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

var work = membudget.NewPool(64 << 20)

// WorkPool is the process's memory for parsing schemas, and for decoding, validating and encoding
// records. Whoever holds some waits neither for another lease nor for a registry.
func WorkPool() *membudget.Pool { return work }

const (
	// smallWorkBytes need no lease, so that ordinary records share no lock.
	smallWorkBytes = 64 << 10
	// readFactor times its size is what reading an Avro or Protobuf payload takes, and
	// outputFactor times what its JSON takes while that grows.
	readFactor, outputFactor = 8, datum.GrowthFactor
	// treeBytes is what a JSON value takes as Go objects.
	treeBytes = 400
	// parseFactor times its parsed size is what parsing a schema takes.
	parseFactor = 6
)

// admit runs do once WorkPool has the bytes.
func admit(ctx context.Context, bytes int64, do func() error) error {
	if bytes > smallWorkBytes {
		lease := work.Lease()
		if !lease.Wait(bytes, ctx.Done()) {
			return fmt.Errorf("%w: waiting for memory to decode with (see --memory-budget): %w", ErrUnavailable, ctx.Err())
		}
		defer lease.Release()
	}
	return do()
}

// Reading runs do, which reads or converts a record of that size, within WorkPool.
func Reading(size int, do func() error) error {
	return admit(context.Background(), outputFactor*int64(size), do)
}

// Pool is the memory for d's cache, and for what its users derive from schemas. It works on nil.
func (d *Decoder) Pool() *membudget.Pool {
	if d == nil {
		return membudget.NewPool(defaultCacheBytes)
	}
	return d.cache.pool
}

// elements is about the number of values in JSON, or of declarations in Protobuf source.
func elements[T string | []byte](text T) (n int64) {
	for i := range len(text) {
		switch text[i] {
		case '{', '[', ',', ';':
			n++
		}
	}
	return n
}

func jsonTreeBytes(text []byte) int64 { return readFactor*int64(len(text)) + treeBytes*elements(text) }

// ParsedBytes is the memory that a parsed schema holds. A test in package formats compares it with the heap.
func ParsedBytes(d Definition, imports []Import) int64 {
	of := func(text string) int64 {
		size := int64(len(text))
		switch {
		case d.Format() == Avro:
			return 4<<10 + 6*size + 500*elements(text)
		case d.Format() != Protobuf:
			return 4<<10 + 6*size + 1900*elements(text)
		case !strings.ContainsAny(text, " ;{"): // a descriptor
			return 64<<10 + 60*size
		}
		return 4<<10 + 6*size + 1200*elements(text) + int64(2500*strings.Count(text, "map<")+32<<10*strings.Count(text, "import "))
	}
	bytes := of(d.Text)
	for _, i := range imports {
		bytes += of(i.Text)
	}
	return bytes
}

// ParsingBytes is the memory that parsing a schema takes.
func ParsingBytes(d Definition, imports []Import) int64 { return parseFactor * ParsedBytes(d, imports) }

// Validate is s.Validate within WorkPool. It takes as much as JSON needs.
func Validate(ctx context.Context, s Schema, payload []byte) error {
	return candidate{Schema: s, format: JSON}.validate(ctx, payload)
}

func (c candidate) validate(ctx context.Context, payload []byte) error {
	bytes := readFactor * int64(len(payload))
	if c.format == JSON {
		bytes = jsonTreeBytes(payload)
	}
	return admit(ctx, bytes, func() error { return c.Validate(payload) })
}

func (c candidate) decode(ctx context.Context, payload []byte) (text []byte, err error) {
	bytes := int64(len(payload))
	if c.format != JSON {
		bytes = readFactor*bytes + min(outputFactor*bytes, 2*MaxJSONBytes)
	}
	err = admit(ctx, bytes, func() (err error) {
		text, err = c.Decode(payload)
		return err
	})
	return text, err
}

func (c candidate) encode(ctx context.Context, dst, value []byte, message string) ([]byte, error) {
	err := admit(ctx, 2*jsonTreeBytes(value), func() (err error) {
		dst, err = c.Encode(dst, value, message)
		return err
	})
	return dst, err
}
