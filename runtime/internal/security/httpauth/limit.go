package httpauth

import (
	"net/netip"
	"slices"
	"sync"
	"syscall"
)

// Bounds of a listener's connections, between which it gets an eighth of the open files limit.
const (
	minConnections = 16
	maxConnections = 1024
)

// connections bounds the descriptors that a listener's clients hold. At a limit it closes an
// old connection instead of refusing the new one, so that a flood cannot keep others out.
type connections struct {
	total, perClient int

	mu     sync.Mutex
	conns  []*conn        // the oldest first
	counts map[string]int // by client
}

func newConnections() *connections {
	total := maxConnections
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		total = int(min(max(files.Cur/8, minConnections), maxConnections))
	}
	return &connections{total: total, perClient: total / 4, counts: map[string]int{}}
}

// add counts c, and returns the connection that the caller must close to make room, if any.
func (s *connections) add(c *conn) (evicted *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if own := s.counts[c.client] >= s.perClient; own || len(s.conns) >= s.total {
		for _, old := range s.conns {
			if (!own || old.client == c.client) && (evicted == nil || s.evictsBefore(old, evicted)) {
				evicted = old
			}
		}
		s.forget(evicted)
	}
	s.conns = append(s.conns, c)
	s.counts[c.client]++
	return evicted
}

// evictsBefore prefers a connection without a role, then one of the client that has more.
func (s *connections) evictsBefore(a, b *conn) bool {
	if hasRole := b.peer.hasRole.Load(); a.peer.hasRole.Load() != hasRole {
		return hasRole
	}
	return s.counts[a.client] > s.counts[b.client]
}

// remove stops counting c. It may be called more than once.
func (s *connections) remove(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forget(c)
}

func (s *connections) forget(c *conn) {
	i := slices.Index(s.conns, c)
	if i < 0 {
		return
	}
	s.conns = slices.Delete(s.conns, i, i+1)
	if s.counts[c.client]--; s.counts[c.client] == 0 {
		delete(s.counts, c.client)
	}
}

// client is whom a connection counts against. On loopback that is the user, since all of them
// share its addresses; an IPv6 host has a whole /64 to choose from.
func (p *peer) client() string {
	if p.loopback {
		return string(p.localPrincipal())
	}
	if ip, err := netip.ParseAddr(p.host); err == nil && ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return p.host
}
