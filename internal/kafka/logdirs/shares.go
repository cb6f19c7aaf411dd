// Package logdirs has the rules by which a node's disks appear as Kafka's log directories.
package logdirs

// Replica says where a replica's bytes are. Unlike in Kafka, that can be several directories.
type Replica struct {
	Home     string           // gets its new segments; "" if it is offline
	Moving   bool             // an operator has asked that all of it go to Home
	Segments map[string]int64 // bytes, for each directory that has a segment
	Bytes    int64            // with the batches that are in no segment of its own
	Offsets  int64            // from its log start to its log end
}

// Share is the part of a replica in one directory.
type Share struct {
	Bytes int64
	// Future marks the destination of a move, and OffsetLag estimates what it still lacks.
	Future    bool
	OffsetLag int64
}

// Shares divides the replica among directories. Each byte is in one share, and a future share is
// never the only one.
func (r Replica) Shares() map[string]Share {
	shares := map[string]Share{}
	var elsewhere int64
	for dir, bytes := range r.Segments {
		shares[dir] = Share{Bytes: bytes}
		if dir != r.Home {
			elsewhere += bytes
		}
	}
	if r.Home == "" {
		return shares
	}
	home := Share{Bytes: max(r.Segments[r.Home], r.Bytes-elsewhere)}
	delete(shares, r.Home)
	if r.Moving && len(shares) > 0 {
		missing := float64(elsewhere) / float64(max(elsewhere+home.Bytes, 1))
		home.Future, home.OffsetLag = true, int64(missing*float64(r.Offsets))
	}
	shares[r.Home] = home
	return shares
}
