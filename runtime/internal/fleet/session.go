package fleet

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/fleet/mux"
)

// session is one connection of a host.
type session struct {
	client uint64
	login
	// claim is set once the session has proved that it may be the host, and identifies it among all nodes.
	claim atomic.Pointer[string]
	// member is set by a successful hello.
	member    atomic.Pointer[member]
	mux       atomic.Pointer[mux.Mux] // nil until the hello has succeeded
	helloSeen atomic.Bool
	reports   *rate.Limiter
	pong      chan struct{}
	calls     sync.WaitGroup
	// finalStored keeps the final report from being written twice: its host may be back at another node.
	finalStored atomic.Bool

	mu           sync.Mutex
	closed       bool
	inFlight     int
	heard        time.Time
	report       *Report // the last one
	assigned     string  // of the last Orders
	cloneAddress string  // of a second process with the host's credentials
	cloneSeen    time.Time
}

// member is who a session has turned out to be.
type member struct {
	*storedHost
	generation string // the id of the one that has welcomed it
	version    string
	release    release.Number
	warnings   []string
}

// begin counts a call, unless the session is closed or has too many.
func (s *session) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.inFlight >= 2*MaxCalls {
		return false
	}
	s.inFlight++
	s.calls.Add(1)
	return true
}

func (s *session) finish() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inFlight--
	s.calls.Done()
}

// close reports whether the session was open.
func (s *session) close() bool {
	if m := s.mux.Load(); m != nil {
		m.Close()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	was := !s.closed
	s.closed = true
	return was
}

func (s *session) isClosed() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closed
}

// sessions are those of a node, by NATS client id. A member's stays when it is closed, for its
// last report and its calls in flight, until the host connects again or is removed.
type sessions struct {
	mu       sync.Mutex
	byClient map[int32]*session // truncated, as the tunnel numbers its peers
	byHost   map[string][]*session
}

func (t *sessions) add(s *session) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byClient[int32(s.client)] != nil { // a second login on one connection
		return false
	}
	t.byClient[int32(s.client)], t.byHost[s.name] = s, append(t.byHost[s.name], s)
	return true
}

func (t *sessions) get(client int32) *session {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.byClient[client]
}

func (t *sessions) remove(s *session) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.byClient, int32(s.client))
	if t.byHost[s.name] = slices.DeleteFunc(t.byHost[s.name], func(o *session) bool { return o == s }); len(t.byHost[s.name]) == 0 {
		delete(t.byHost, s.name)
	}
}

func (t *sessions) count() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byClient)
}

// list returns the sessions that name a host, or all for "".
func (t *sessions) list(host string) []*session {
	t.mu.Lock()
	defer t.mu.Unlock()
	if host != "" {
		return slices.Clone(t.byHost[host])
	}
	return slices.AppendSeq(make([]*session, 0, len(t.byClient)), maps.Values(t.byClient))
}

func (t *sessions) connected(host string) *session {
	for _, s := range t.list(host) {
		if s.member.Load() != nil && !s.isClosed() {
			return s
		}
	}
	return nil
}

func (t *sessions) observe() (o nodeObservation) {
	sums := agentSums{}
	for _, s := range t.list("") {
		s.mu.Lock()
		report, heard, closed := s.report, s.heard, s.closed
		s.mu.Unlock()
		if report == nil {
			continue
		}
		m := s.member.Load()
		h := admin.FleetHost{Name: s.name, State: admin.HostDisconnected, Address: s.address, Version: m.version, Release: m.release, LastSeen: heard, HostSummary: report.HostSummary}
		if !closed {
			h.State = admin.HostConnected
			sums.add(report.Agents)
		}
		o.Hosts = append(o.Hosts, h)
	}
	o.Agents, o.Now = sums.sorted(), time.Now()
	return o
}
