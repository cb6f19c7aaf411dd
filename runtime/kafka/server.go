package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/delegation"
	"github.com/sluicehq/sluice/runtime/internal/security/denial"
	"github.com/sluicehq/sluice/runtime/internal/security/sasl"
	"github.com/sluicehq/sluice/runtime/transport"
)

// Options are what a Server needs.
type Options struct {
	Broker *broker.Broker
	Log    *slog.Logger
	Limits Limits
	// AutoCreateTopics makes topics come into being when they are first asked
	// for; SetAutoCreate changes it while the server runs.
	AutoCreateTopics bool
	// AutoCreatePartitions and AutoCreateFactor are this broker's own defaults for such
	// topics; 0 leaves one to the controller.
	AutoCreatePartitions int32
	AutoCreateFactor     int16
	// ClusterID is what clients are told in place of the cluster's own id; "" is that id.
	// Nodes go on using the latter, which tells a cluster from one that was recreated.
	ClusterID string
	// Listener is the name of the addresses that clients are told; "" is the usual
	// ones.
	Listener string
	// Role is the kind of endpoint.
	Role Role
	// Controllers returns a node's controller listener as LISTENER://HOST:PORT, or "". It may be nil.
	Controllers func(node int32) string
	// Inside is for a server that has no port: its clients are in this process and
	// come by Connect. They are told that this node is at InsideAddr.
	Inside bool
	// Tunneled is Inside for clients in the process of another node. They are told
	// the usual addresses.
	Tunneled bool
	// Quotas are what the servers of a node have together; nil: this one alone.
	Quotas *Quotas
	// Memory is the budget that the servers of a node share; nil: Limits.Memory
	// for this one alone.
	Memory *Memory
	// Denials records what the Authorizer denies; nil: a recorder for this server alone.
	Denials *denial.Recorder
	// Requests counts requests and limits the log of refusals; nil: for this server alone.
	Requests *requeststats.Recorder
	// SkipValidation stores produced batches without reading their records.
	SkipValidation bool
	// Schemas is for the topics that validate schemas; with nil they refuse all records.
	Schemas *schema.Decoder
	// Registry lets clients read the built-in schema registry; it may be nil.
	Registry interface {
		Relay(ctx context.Context, principal, host, path string) schema.Relayed
	}
	// Standbys may be nil.
	Standbys Standbys
	// TLS encrypts the listener's connections; nil: plaintext.
	TLS *TLS
	// Certificates reloads the node's keystores when a client asks for that; nil refuses it.
	Certificates *certs.Watcher
	// SASL makes clients log in; nil: they are anonymous, or who their certificate says.
	SASL *sasl.Listener
	// Tokens are the delegation tokens, the same that SASL was built with; nil disables them.
	Tokens *delegation.Tokens
	// Authorizer checks each request against the ACLs; nil allows everything.
	Authorizer *acl.Authorizer
	// Credentials says whose SCRAM credentials a client may alter, beyond its ACLs; nil: anyone's.
	Credentials interface {
		MayAlter(by, user security.Principal) bool
	}
	// Audit records logins, denials and changes; nil records nothing.
	Audit *audit.Log
	// Peers says how a node that is down was lost; nil: that is unknown.
	Peers interface {
		Departure(node int32) transport.Departure
	}
}

// listenerName is the listener as the audit log names it.
func (o *Options) listenerName() string {
	switch {
	case o.Inside:
		return inprocess.Listener
	case o.SASL != nil:
		return o.SASL.Name
	case o.TLS != nil:
		return o.TLS.Listener
	}
	return cmp.Or(o.Listener, string(security.Plaintext))
}

// Server serves Kafka's protocol to clients. It listens, keeps the connections and
// dispatches their requests; the authorizer, the throttler and the handlers do the rest.
type Server struct {
	o      Options
	log    *slog.Logger
	limits Limits
	socket socketConfigs
	apis   apis
	memory *Memory

	cluster    *clusterView
	authorizer *authorizer
	throttler  *throttler
	handlers   handlers
	redirector redirector

	pending  *pendingLogins
	stopping chan struct{} // closed when the server stops: who waits answers

	mu        sync.Mutex
	bounds    Connecting
	pace      pacer     // of this listener
	complain  time.Time // when it may be said again that a connection was refused
	listeners []net.Listener
	conns     map[*conn]struct{}
	stopped   bool
	idle      sync.Cond // a connection has ended

	accepted, refused, bad, dropped, panics atomic.Int64

	handshakeFailures sync.Map // certs.Reason to *events
}

// New makes a server that does not listen yet.
func New(o Options) *Server {
	if o.Log == nil {
		o.Log = slog.New(slog.NewTextHandler(io.Discard, nil))
	}
	if o.Quotas == nil {
		o.Quotas = NewQuotas()
	}
	if o.Denials == nil {
		o.Denials = &denial.Recorder{Audit: o.Audit}
	}
	if o.Requests == nil {
		o.Requests = new(requeststats.Recorder)
	}
	l := o.Limits.withDefaults()
	if o.Memory == nil {
		o.Memory = newMemory(l.Memory)
	}
	b := cmp.Or(o.Broker, new(broker.Broker)) // without one, every part is nil
	cluster := &clusterView{catalog: b.Catalog, leaders: b.Leaders, clusterID: o.ClusterID, listener: o.Listener, inside: o.Inside, tunneled: o.Tunneled}
	t := &throttler{o.Quotas, b.Catalog}
	h := newHandlers(o, b, l, cluster, t)
	s := &Server{
		o: o, log: o.Log, limits: l, apis: newAPIs(o.Role.apis(h)), memory: o.Memory, cluster: cluster, throttler: t, handlers: h,
		authorizer: &authorizer{o.Authorizer, o.Denials, o.listenerName(), cluster, h.topics.toCreate},
		stopping:   make(chan struct{}), conns: map[*conn]struct{}{}, pending: newPendingLogins(),
	}
	s.idle.L = &s.mu
	s.redirector.server = s
	s.socket = socketConfigsOf(b.Catalog)
	s.SetAutoCreate(o.AutoCreateTopics)
	s.SetConnecting(l.Connecting)
	return s
}

// SetAutoCreate says whether topics come into being when they are asked for.
func (s *Server) SetAutoCreate(on bool) { s.handlers.topics.autoCreate.Store(on) }

// SetConnecting bounds the connections that come from now on.
func (s *Server) SetConnecting(to Connecting) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.bounds = to
	if !s.o.Inside {
		s.o.Quotas.admission.set(to, s.log)
	}
}

// acceptDelay is how long a connection that arrives now waits for the creation rates.
func (s *Server) acceptDelay(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return max(s.pace.delay(now, s.bounds.ListenerCreationRate), s.o.Quotas.admission.delay(now))
}

// Listen serves on addr, whose port may be 0, and returns what it took.
func (s *Server) Listen(addr string) (net.Addr, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("kafka: %w", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		l.Close()
		return nil, net.ErrClosed
	}
	if len(s.listeners) > 0 {
		l.Close()
		return nil, errors.New("kafka: the server is already listening")
	}
	s.listeners = append(s.listeners, l)
	task.Keep(s.stopping, task.Logged(s.log, "Kafka listener"), func() { s.accept(l) })
	return l.Addr(), nil
}

// Waits between attempts to accept when the system has no descriptor left.
const (
	acceptWaitMin = 5 * time.Millisecond
	acceptWaitMax = time.Second
)

func (s *Server) accept(l net.Listener) {
	retry, failures := backoff.Policy{Min: acceptWaitMin, Max: acceptWaitMax}, 0
	for {
		socket, err := l.Accept()
		switch {
		case err == nil:
			failures = 0
			if delay := s.acceptDelay(time.Now()); delay > 0 {
				task.WaitAtMost(s.stopping, delay) // later connections wait in the listen backlog
			}
			s.admit(socket, hostOf(socket))
		case errors.Is(err, net.ErrClosed):
			return
		case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE), errors.Is(err, syscall.ENOBUFS), errors.Is(err, syscall.ENOMEM):
			wait := retry.Delay(failures)
			failures++
			s.log.Warn("cannot accept connections: out of file descriptors or memory", "err", err, "retry", wait)
			if task.WaitAtMost(s.stopping, wait) {
				return
			}
		default: // of one connection that ended before it began
			s.log.Debug("accept failed", "err", err)
		}
	}
}

// hostOf is who is at the other end of socket.
func hostOf(socket net.Conn) string {
	host, _, err := net.SplitHostPort(socket.RemoteAddr().String())
	if err != nil {
		return socket.RemoteAddr().String()
	}
	return host
}

// admit starts a connection from host, or refuses it by closing the socket.
func (s *Server) admit(socket net.Conn, host string) bool {
	c := newConn(s, socket, host)
	if why := s.register(c); why != "" {
		s.refused.Add(1)
		level := slog.LevelDebug
		if s.mayComplain(time.Now()) {
			level = slog.LevelWarn
		}
		s.log.Log(context.Background(), level, "refused a client connection", "host", host, "limit", why)
		socket.Close()
		return false
	}
	s.accepted.Add(1)
	s.socket.setBuffers(socket)
	task.Go(c.crashed, c.read)
	return true
}

// complainEvery is how often it is said that connections are refused: there may be
// very many.
const complainEvery = time.Minute

func (s *Server) mayComplain(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped || now.Before(s.complain) {
		return false
	}
	s.complain = now.Add(complainEvery)
	return true
}

func (s *Server) register(c *conn) (why string) {
	host := c.client.host
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.stopped:
		return "server is shutting down"
	case s.o.Inside:
	case s.bounds.ListenerConnections > 0 && len(s.conns) >= s.bounds.ListenerConnections:
		return "max.connections of the listener"
	case usesReservedDescriptor(c.socket):
		return descriptorLimit
	case s.memory.connectionsFull():
		return connectionBudget
	case s.throttler.tooFast(host):
		return connectionRate
	default:
		if limit := s.o.Quotas.admission.enter(host); limit != "" {
			return limit
		}
	}
	s.conns[c] = struct{}{}
	s.memory.connections.Add(c.budgetShares())
	return ""
}

// serve authorizes r and runs its handler.
func (s *Server) serve(r *request) {
	if resp := refuseInvalid(r.body); resp != nil {
		r.answer(resp)
		return
	}
	if !s.authorizer.authorize(r) {
		return
	}
	if resp := r.fenceRefusal(); resp != nil {
		r.answer(resp)
		return
	}
	if s.o.Audit != nil && r.api.audit != nil {
		r.announce()
		r.onAnswer(r.auditChanges)
	}
	r.api.handle(r)
}

// count notes that c ends for reason.
func (s *Server) count(c *conn, reason error) {
	switch host := c.client.host; {
	case plain(reason):
	case errors.Is(reason, errStalled):
		s.dropped.Add(1)
		if s.memory.evicted.note() {
			s.log.Warn("closed a stalled connection to free memory for other clients", "host", host)
		}
	case errors.Is(reason, errFrame):
		s.bad.Add(1)
		s.logClosed("closed a client connection after a malformed or unsupported request", host, reason)
	default:
		s.dropped.Add(1)
		s.logClosed("closed a client connection", host, reason)
	}
}

// forget takes c off the books.
func (s *Server) forget(c *conn) {
	s.mu.Lock()
	delete(s.conns, c)
	s.memory.connections.Add(-c.budgetShares())
	if !s.o.Inside {
		s.o.Quotas.admission.leave(c.client.host)
	}
	s.idle.Broadcast()
	s.mu.Unlock()
}

// Figures are what a server counts.
type Figures struct {
	Connections int   `json:"connections"` // now
	Accepted    int64 `json:"accepted"`
	Refused     int64 `json:"refused"`     // by a limit, or because the server stops
	BadFrames   int64 `json:"bad_frames"`  // connections cut off for what they sent
	Dropped     int64 `json:"dropped"`     // connections cut off for another reason
	Panics      int64 `json:"panics"`      // of handlers; each has cost a connection
	MemoryFree  int64 `json:"memory_free"` // bytes of Limits.Memory that no request holds
}

// Figures says how the server is now.
func (s *Server) Figures() Figures {
	s.mu.Lock()
	n := len(s.conns)
	s.mu.Unlock()
	return Figures{n, s.accepted.Load(), s.refused.Load(), s.bad.Load(), s.dropped.Load(), s.panics.Load(), s.memory.free()}
}

// Close ends the listeners and lets every connection answer what it has begun,
// until ctx ends; what is left then is cut off.
func (s *Server) Close(ctx context.Context) error {
	s.mu.Lock()
	if !s.stopped {
		s.stopped = true
		close(s.stopping)
	}
	for _, l := range s.listeners {
		l.Close()
	}
	conns := make([]*conn, 0, len(s.conns))
	for c := range s.conns {
		conns = append(conns, c)
	}
	s.mu.Unlock()
	for _, c := range conns {
		c.stopReading()
	}
	stop := context.AfterFunc(ctx, task.Guard(task.Logged(s.log, "Kafka shutdown"), func() {
		for _, c := range conns {
			c.fail(context.Cause(ctx))
		}
	}))
	defer stop()
	s.mu.Lock()
	for len(s.conns) > 0 {
		s.idle.Wait()
	}
	s.mu.Unlock()
	return ctx.Err()
}
