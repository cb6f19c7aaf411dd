//go:build long

package formats

import (
	"bytes"
	"testing"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/sluicehq/sluice/internal/task"
)

// The library resolves repeated occurrences, oneofs and packing, and writes each value once.
func FuzzProtobufReadsAsTheLibraryRewritesIt(f *testing.F) {
	s := mustParse(f, protoOf(`syntax = "proto2"; message M { optional sint32 a = 1; repeated uint64 b = 2; optional M m = 3; map<sint64, M> e = 4;
		oneof o { bytes s = 5; M n = 6; } repeated group G = 7 { optional fixed32 x = 1 [default = 7]; } optional bool t = 8; extensions 10 to 20; }
		extend M { repeated int32 more = 10; }`)).(*protoSchema)
	for _, seed := range []string{
		"\x08\x01\x10\x01\x08\x03\x12\x02\x02\x03", "\x1a\x02\x08\x01\x40\x02\x1a\x02\x10\x01", "\x32\x02\x08\x01\x2a\x00\x32\x02\x10\x01",
		"\x22\x02\x08\x04\x22\x00\x22\x06\x12\x02\x08\x01\x08\x04", "\x3b\x3c\x50\x01\x52\x01\x02",
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, failure := s.Decode(append([]byte{0}, data...))
		m := dynamicpb.NewMessage(s.file.Messages().Get(0))
		if task.Try(func() error {
			return proto.UnmarshalOptions{Resolver: linker.ResolverFromFile(s.file), RecursionLimit: 50}.Unmarshal(data, m)
		}) != nil {
			return
		}
		plain, _ := proto.MarshalOptions{}.MarshalAppend([]byte{0}, m)
		if want, err := s.Decode(plain); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%q is %s (%v), want %s (%v)", data, got, failure, want, err)
		}
	})
}

func TestValidatingProtobufBuildsNoMessages(t *testing.T) {
	s := mustParse(t, protoOf(`syntax = "proto3"; message Series { repeated Point points = 1; } message Point { int32 v = 1; }`))
	payload := append([]byte{0}, bytes.Repeat([]byte{10, 2, 8, 1}, 120_000)...)
	var err error
	if allocations := testing.AllocsPerRun(1, func() { err = s.Validate(payload) }); err != nil || allocations > 100 {
		t.Errorf("%v allocations (%v), want no more than for growing a few slices", allocations, err)
	}
}
