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

func (s *shared) saveHosts(saved *SavedState) { saved.Hosts = s.state.HostPositions() }

func hostEntries(saved SavedState) (entries [][]byte) {
	for _, h := range saved.Hosts {
		entry, _ := binary.Append([]byte{hostEntry}, binary.BigEndian, [...]int64{h.ID, h.Position, h.Time}) // its size is fixed
		entries = append(entries, entry)
	}
	return entries
}

func (c *core) applyHost(entry []byte) {
	field := func(i int) int64 { return int64(binary.BigEndian.Uint64(entry[1+8*i:])) }
	c.state.RestoreHost(partitionlog.HostPosition{ID: field(0), Position: field(1), Time: field(2)})
}
