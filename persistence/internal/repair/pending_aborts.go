package repair

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/record"
)

// A repair that is repeated after an interruption no longer sees the gaps that it has filled.
// So the markers that it plans after their gap are stored until they are written.

func pendingAbortsKey(gid uint32) []byte { return append(keys.Log(gid, keys.Repair), 'a') }

func encodePending(aborts []abort, end record.Offset) []byte {
	b := []byte{}
	for _, a := range aborts {
		if a.at < min(a.within.Next, end) {
			continue
		}
		b = binary.BigEndian.AppendUint64(b, uint64(a.producer))
		b = binary.BigEndian.AppendUint16(b, uint16(a.epoch))
		for _, offset := range []record.Offset{a.first, a.next, a.at} {
			b = keys.AppendOffset(b, offset)
		}
	}
	return b
}

// withPending adds the stored markers to a plan. Those beyond the log's end get offsets from unused on.
func withPending(aborts []abort, stored []byte, end, unused record.Offset) []abort {
	for _, a := range aborts {
		unused = max(unused, a.at+1)
	}
	for r := binread.New(stored); r.Len() > 0; {
		a := abort{why: mayHaveEnded}
		a.producer, a.epoch = int64(r.Uint64()), int16(r.Uint16())
		a.first, a.next, a.at = record.Offset(r.Uint64()), record.Offset(r.Uint64()), record.Offset(r.Uint64())
		planned := func(b abort) bool {
			return min(b.at, end) == min(a.at, end) && (a.at < end || b.producer == a.producer)
		}
		if r.Failed() || slices.ContainsFunc(aborts, planned) {
			continue
		}
		if a.at >= end {
			a.at = unused
			unused++
		}
		aborts = append(aborts, a)
	}
	slices.SortStableFunc(aborts, func(a, b abort) int { return cmp.Compare(a.at, b.at) })
	return aborts
}
