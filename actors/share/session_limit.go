package share

import "github.com/twmb/franz-go/pkg/kmsg"

// Clients may name partitions that do not exist, so sessions are bounded in size
// as well as in number.
const (
	sessionPartitionsMax = 16 << 10
	allPartitionsMax     = 1 << 20 // of all sessions of a node
)

// hasRoom reports whether s may take the partitions that b names.
func (a *Actor) hasRoom(s *session, b *kmsg.ShareFetchRequest) bool {
	named := 0
	for _, t := range b.Topics {
		named += len(t.Partitions)
	}
	if len(s.parts)+named > sessionPartitionsMax {
		return false
	}
	if len(s.parts)+named <= allPartitionsMax/sessionsMax {
		return true // within an even share
	}
	for _, other := range a.sessions {
		named += len(other.parts)
	}
	return named <= allPartitionsMax
}
