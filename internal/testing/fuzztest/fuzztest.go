// Package fuzztest has the checks that fuzz targets share.
package fuzztest

import (
	"reflect"
	"runtime/metrics"
	"testing"
)

// A parser may allocate fixed buffers and a multiple of its input, but not what a length field claims.
const (
	fixedBytesMax = 64 << 20
	growthMax     = 4 << 10
)

// LimitAllocation fails t if the rest of it allocates far more than its input's size.
func LimitAllocation(t *testing.T, inputBytes int) {
	t.Helper()
	before := allocatedBytes()
	t.Cleanup(func() {
		if grown := allocatedBytes() - before; grown > fixedBytesMax+growthMax*uint64(inputBytes) {
			t.Errorf("allocated %d bytes for an input of %d", grown, inputBytes)
		}
	})
}

func allocatedBytes() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// RoundTrip fuzzes a parser that has an encoder. The seeds must be valid, allocation is limited,
// and each accepted value must be the same after it is encoded and parsed again.
func RoundTrip[In string | []byte, V any](f *testing.F, parse func(In) (V, error), encode func(V) In, seeds ...In) {
	f.Helper()
	for _, seed := range seeds {
		if _, err := parse(seed); err != nil {
			f.Fatalf("the seed %q is refused: %v", seed, err)
		}
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input In) {
		LimitAllocation(t, len(input))
		value, err := parse(input)
		if err != nil {
			return
		}
		encoded := encode(value)
		if again, err := parse(encoded); err != nil || !reflect.DeepEqual(again, value) {
			t.Errorf("%+v is encoded as %q, and parsed as %+v (%v)", value, encoded, again, err)
		}
	})
}
