package partition

import (
	"encoding/binary"

	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// A restore does not read tiered batches, so it tells the partition how far edge hosts had written.
// A host that has missed an acknowledgement would otherwise send that batch again.

const (
	// hostEntry is the Raft entry with one such position; see FORMAT.md.
	hostEntry      = 4
	hostEntryBytes = 25
)

func encodeHost(h partitionlog.HostPosition) []byte {
	entry, _ := binary.Append([]byte{hostEntry}, binary.BigEndian, [...]int64{h.ID, h.Position, h.Time}) // its size is fixed
	return entry
}

func decodeHost(entry []byte) partitionlog.HostPosition {
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(entry[1+8*i:])) }
	return partitionlog.HostPosition{ID: field(0), Position: field(1), Time: field(2)}
}

// HostPositions returns how far the sinks of edge hosts have written.
func (l TierLog) HostPositions() []partitionlog.HostPosition {
	l.ref.p.stateMu.RLock()
	defer l.ref.p.stateMu.RUnlock()
	return l.ref.p.state.HostPositions()
}
