package replica

import (
	"encoding/binary"
	"fmt"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
)

// Group names a raft group: the id of a topic and the index of a partition.
type Group [20]byte

// GroupOf names the group of a partition.
func GroupOf(topic [16]byte, partition int32) (g Group) {
	copy(g[:], topic[:])
	binary.BigEndian.PutUint32(g[16:], uint32(partition))
	return g
}

func (g Group) String() string {
	return fmt.Sprintf("%x/%d", g[:16], int32(binary.BigEndian.Uint32(g[16:])))
}

// Lane keeps what must be quick apart from what is large.
type Lane uint8

// The lanes between two nodes.
const (
	Control Lane = iota // votes, heartbeats, answers, hellos
	Bulk                // appends and snapshots
)

func (l Lane) String() string {
	if l == Bulk {
		return "bulk"
	}
	return "control"
}

// Network carries frames to other nodes. It may lose, repeat, delay and swap
// them; safety does not depend on it, speed does.
type Network interface {
	// Send never blocks. It reports false when there is no room for a frame of the
	// bulk lane: [Exchange.Room] hears when there is. Any other belongs to the network
	// from now on.
	Send(to uint64, lane Lane, frame []byte) bool
}

// VectorNetwork is a Network that sends records from where they lie.
type VectorNetwork interface {
	Network
	SendVector(to uint64, lane Lane, frame wirebuf.Vector) bool
}
