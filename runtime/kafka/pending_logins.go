package kafka

import (
	"errors"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/internal/membudget"
)

// loginMemory is what the large tickets and tokens of a listener's logins may take together.
const loginMemory = 8 << 20

var errTooManyLogins = errors.New("too many connections have not logged in, and this is the oldest of the host that has most")

// pendingLogins are the connections of a listener that have not logged in yet.
type pendingLogins struct {
	memory *membudget.Pool
	// These keep the log short.
	failed, dropped, expired events

	mu     sync.Mutex
	byHost map[string][]*session // the oldest first
	count  int
}

func newPendingLogins() *pendingLogins {
	return &pendingLogins{memory: membudget.NewPool(loginMemory), byHost: map[string][]*session{}}
}

// add counts s. At the limit it closes an old connection rather than the new one:
// otherwise idle sockets would lock everybody out.
func (p *pendingLogins) add(s *session) {
	host := s.conn.client.host
	p.mu.Lock()
	p.byHost[host] = append(p.byHost[host], s)
	p.count++
	s.listener.Stats.Pending.Add(1)
	var victim *session
	if p.count > s.listener.MaxPending {
		victim = p.oldestOfBusiest()
		p.unlist(victim)
	}
	p.mu.Unlock()
	if victim != nil {
		victim.abort(errTooManyLogins)
	}
}

func (p *pendingLogins) oldestOfBusiest() *session {
	var most []*session
	for _, list := range p.byHost {
		if len(list) > len(most) || len(list) == len(most) && list[0].opened.Before(most[0].opened) {
			most = list
		}
	}
	return most[0]
}

// drop closes the connection of s unless it has logged in or ended.
func (p *pendingLogins) drop(s *session, why error) {
	if p.remove(s) {
		s.abort(why)
	}
}

// remove reports whether s was pending.
func (p *pendingLogins) remove(s *session) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.unlist(s)
}

func (p *pendingLogins) unlist(s *session) bool {
	host := s.conn.client.host
	at := slices.Index(p.byHost[host], s)
	if at < 0 {
		return false
	}
	if p.byHost[host] = slices.Delete(p.byHost[host], at, at+1); len(p.byHost[host]) == 0 {
		delete(p.byHost, host)
	}
	p.count--
	s.listener.Stats.Pending.Add(-1)
	return true
}
