package partition

import (
	"bytes"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/actors/partition/internal/tierstate"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

func FuzzTieredSnapshot(f *testing.F) {
	head, state := tierstore.Head{Term: 1, End: 9}, partitionlog.New().Append(nil)
	f.Add(head.Append(nil), state)
	f.Fuzz(func(t *testing.T, encodedHead, rest []byte) {
		fuzztest.LimitAllocation(t, len(encodedHead)+len(rest))
		_, _ = new(tierstate.State).DecodeSnapshot(slices.Concat(encodedHead, rest)) // with a wrong checksum
		s, want := new(tierstate.State), tierstore.ParseHead(encodedHead)
		if _, err := s.DecodeSnapshot(append(tierstate.HeadPrefix(&want), state...)); err != nil || !s.Tiered() || s.Head() != want {
			t.Errorf("the head %+v came back as %+v (%v)", want, s.Head(), err)
		}
	})
}

func FuzzCleaned(f *testing.F) {
	f.Add(cleaned{index: 3, version: 7}.encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		if x, ok := parseCleaned(b); ok && !bytes.HasSuffix(b, x.encode()) {
			t.Errorf("%x came back as %x", b, x.encode())
		}
	})
}
