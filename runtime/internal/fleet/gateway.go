package fleet

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"time"

	"golang.org/x/time/rate"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/text/servertext"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
	"github.com/sluicehq/sluice/topologies"
)

const (
	sweepEvery = 250 * time.Millisecond
	// While the metadata stays the same, a sweep waits this long for each session, up to maxSweepGap.
	sweepGapPerHost, maxSweepGap = 5 * time.Millisecond, 3 * time.Second
	// A node asks its hosts for about 40 reports a second in all, within the bounds below.
	reportIntervalPerHost                = 25 * time.Millisecond
	minReportInterval, maxReportInterval = time.Second, 15 * time.Second
	sessionTimeout                       = 3 * maxReportInterval
	pingTimeout                          = 3 * time.Second
	maxCallBytes                         = 64 << 20    // of the large calls that a node has in flight
	inlineReportBytes                    = 8 << 10     // a smaller report costs less than a goroutine for it
	maxClockSkew                         = CallTimeout // a report may be that old
)

// gateway serves the hosts that are connected to this node.
type gateway struct {
	*Registry
	ctx       context.Context
	cancel    context.CancelFunc // refuses new hosts, and ends the calls in flight
	port      port
	started   time.Time
	sessions  sessions
	refusals  refusals
	writer    writer
	memory    *membudget.Pool
	admission *admission
	claims    claimBatcher
	tunnel    *tunnel.Tunnel
	admin     *peerhttp.Network // to the hosts' admin APIs
	// These belong to sweep.
	swept     *controller.Image
	nextSweep time.Time
}

func newGateway(r *Registry) *gateway {
	g := &gateway{Registry: r, started: time.Now(), admission: newAdmission(), claims: claimBatcher{peers: r.node.Peers}, writer: writer{r.node}, memory: membudget.NewPool(maxCallBytes)}
	g.ctx, g.cancel = context.WithCancel(context.Background())
	g.sessions.byClient, g.sessions.byHost = map[int32]*session{}, map[string][]*session{}
	g.port = port{log: r.node.Log, certificate: g.certificate, queue: g.queue, admit: g.admit, receive: g.receive}
	g.tunnel = tunnel.New(tunnel.Options{
		Accept:   func(int32, []byte) net.Conn { return nil }, // a host opens no streams
		Note:     func(int32, []byte) {},
		Reliable: true,
		Send: func(to int32, segment tunnel.Segment) {
			if s := g.sessions.get(to); s != nil {
				g.send(s, SegmentFrame(segment))
			}
		},
	})
	g.admin = peerhttp.New(peerhttp.Options{Members: r.node.Peers.Members, Join: func(conn net.Conn, to int32) {
		g.tunnel.Join(conn, to, func() []byte { return []byte(peerhttp.Preamble) })
	}})
	return g
}

// close waits for the appends in flight, so that none lands after its host has asked another node how far it got.
func (g *gateway) close() {
	all := g.sessions.list("")
	for _, s := range all {
		s.close()
	}
	for _, s := range all {
		s.calls.Wait()
	}
	g.tunnel.Close()
	g.port.close()
}

var errNotServing = errors.New("not serving hosts")

// certificate fails the handshake while the node cannot validate a login, which a host must not take for a refusal.
func (g *gateway) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c := g.certificates.get(g.image(), certificateName).value
	if c == nil || g.port.conn.Load() == nil || g.ctx.Err() != nil || !g.node.Current() {
		return nil, errNotServing
	}
	return &tls.Certificate{Certificate: [][]byte{c.DER}, PrivateKey: c.Key}, nil
}

func (g *gateway) queue(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if _, err := g.certificate(hello); err != nil {
		return nil, err
	}
	ip, _, _ := net.SplitHostPort(hello.Conn.RemoteAddr().String()) // it is TCP
	return nil, g.admission.wait(g.ctx, hello.Context(), ip, len(g.image().Objects(g.hosts.kind))/max(len(g.node.Peers.Members()), 1))
}

// admit also lets in an expired or revoked token and a removed host, so that hello can say what is wrong.
func (g *gateway) admit(client uint64, l login) bool {
	if member, token := g.verify(g.image(), l); !member && token.value == nil && !g.wasRemoved(g.image(), l) {
		g.auditRefusal(l, "unknown credentials")
		g.refusals.note(l, "the cluster knows neither the host nor its token; if it is yours, put a new token in its --token-file", time.Now())
		return false
	}
	return g.sessions.add(&session{client: client, login: l, heard: time.Now(), pong: make(chan struct{}, 1), reports: rate.NewLimiter(rate.Every(MinReportGap), 10)})
}

func (g *gateway) auditRefusal(l login, why string) {
	g.node.Audit.Record(audit.Event{Type: audit.Login, Host: l.address, Listener: Listener, Resource: "Host:" + servertext.OneLine(l.name), Detail: why})
}

func (g *gateway) drop(s *session) {
	if s.close() {
		g.port.disconnect(s.client)
		g.tunnel.Drop(int32(s.client))
	}
}

func (g *gateway) receive(client uint64, payload []byte) {
	s := g.sessions.get(int32(client))
	if s == nil {
		return
	}
	payload, whole := g.reassemble(s, payload)
	if !whole {
		return
	}
	var segment tunnel.Segment
	lease := g.memory.Lease()
	switch f, ok := DecodeFrame(payload); {
	case ok && f.Op == OpPing:
		task.Notify(s.pong)
	case !ok, s.member.Load() == nil && (f.Op != OpHello || s.helloSeen.Swap(true)):
		g.drop(s)
	case f.Op == OpSegment && segment.UnmarshalBinary(f.Data) == nil:
		segment.From = int32(client)
		g.tunnel.Receive(segment)
	case len(payload) > MaxReportBytes && !lease.Try(int64(len(payload))):
		g.port.send(client, Frame{Op: OpBusy, Call: f.Call})
	case !s.begin():
		lease.Release()
		g.drop(s)
	case f.Op == OpReport && len(payload) <= inlineReportBytes:
		defer s.finish()
		orders, err := g.report(s, s.member.Load(), f.JSON)
		g.answer(s, f.Call, orders, err)
	default:
		task.Go(task.Logged(g.node.Log, "call of a host", func(error) { g.drop(s) }), func() {
			defer s.finish()
			defer lease.Release()
			result, err := g.serve(s, f)
			g.answer(s, f.Call, result, err)
		})
	}
}

func (g *gateway) answer(s *session, call uint32, result any, err error) {
	op := OpResult
	if err != nil {
		op, result = OpError, CallError{err.Error(), IsRefusal(err), errors.Is(err, ErrRemoved)}
	}
	g.send(s, Frame{Op: op, Call: call, JSON: encode(result)})
}

func (g *gateway) serve(s *session, f Frame) (any, error) {
	ctx, cancel := context.WithTimeout(g.ctx, CallTimeout*2/3)
	defer cancel()
	switch m, passive := s.member.Load(), g.standing().passive; {
	case passive != nil:
		return nil, passive
	case len(f.JSON) > MaxReportBytes:
		return nil, fmt.Errorf("the message has %d bytes, and the limit is %d", len(f.JSON), MaxReportBytes)
	case m == nil:
		welcome, err := g.hello(ctx, s, f.JSON)
		if err != nil {
			s.claim.Store(nil)
			g.auditRefusal(s.login, err.Error())
		}
		return welcome, err
	case f.Op == OpReport:
		return g.report(s, m, f.JSON)
	case f.Op == OpStop:
		return nil, g.storeFinalReport(ctx, s)
	default:
		return g.writer.serve(ctx, m.storedHost, s.address, f)
	}
}

func (g *gateway) hello(ctx context.Context, s *session, text []byte) (*HelloResponse, error) {
	var hello Hello
	err := json.Unmarshal(text, &hello)
	version := fmt.Sprintf("%.64s", servertext.OneLine(hello.Version))
	if err := hello.check(version, g.node.Version); err != nil { // before enroll, so that it uses up no token
		g.refusals.note(s.login, err.Error(), time.Now())
		return nil, err
	}
	if err = cmp.Or(err, topologies.CheckLabels(hello.Labels)); err != nil {
		return nil, Refuse("%v", err)
	}
	if g.admission.logins.Acquire(ctx) != nil {
		return nil, errBusy
	}
	defer g.admission.logins.Release()
	generation := g.standing().generation()
	known, token := g.verifyJoin(g.image(), s.login, hello)
	if err := checkGeneration(generation, hello.Generation, token.value); err != nil {
		g.refusals.note(s.login, err.Error(), time.Now())
		return nil, err
	}
	var host *storedHost
	var warning string
	displaced, err := g.claimNames(ctx, s, known, token)
	if err == nil {
		host, warning, err = g.enroll(ctx, s.login, hello, displaced)
	}
	badToken := token.value != nil && token.value.state() != tokenValid // an autoscaler may go on using it
	if IsRefusal(err) && !known && (hello.JoinedWith != "" || badToken) && !errors.Is(err, ErrRemoved) {
		g.refusals.note(s.login, err.Error(), time.Now())
	}
	if err != nil {
		return nil, err
	}
	m := &member{storedHost: host, generation: generation.ID, version: version, release: hello.Release.OrPrevious()}
	if warning != "" {
		m.warnings = append(m.warnings, warning)
	}
	if version != g.node.Version {
		m.warnings = append(m.warnings, fmt.Sprintf("the host runs sluice %s and node %s runs %s; a topology may use only what both know", version, g.node.Name, g.node.Version))
	}
	s.claim.CompareAndSwap(nil, new(crand.Text()))
	g.multiplex(s)
	s.member.Store(m)
	membership := Membership{Generation: generation, Joined: host.Joined, Ephemeral: g.ephemeral(g.image(), host)}
	return &HelloResponse{Welcome: host.Welcome, Membership: membership, Release: release.Current, Parts: true}, nil
}

func (g *gateway) report(s *session, m *member, text []byte) (*Orders, error) {
	if !s.reports.Allow() {
		return nil, fmt.Errorf("too many reports: the limit is one in %s", MinReportGap)
	}
	if !g.node.Current() { // after a pause of this node, an old report would pass for the latest
		return nil, errNotServing
	}
	r, err := decodeReport(text, s.name)
	if err != nil {
		return nil, err
	}
	now := time.Now()
	o := &Orders{Warnings: slices.Clip(m.warnings), Interval: min(max(time.Duration(g.sessions.count())*reportIntervalPerHost, minReportInterval), maxReportInterval)}
	if skew := s.clockSkew(r.Time, now); skew.Abs() > maxClockSkew {
		direction := map[bool]string{true: "ahead of", false: "behind"}[skew > 0]
		o.Warnings = append(o.Warnings, fmt.Sprintf("the host's clock is %s %s the cluster's, and so are its events' timestamps; set it with NTP", skew.Abs().Round(10*time.Second), direction))
	}
	s.mu.Lock() // before the image is read, so that sweep misses no change
	defer s.mu.Unlock()
	cluster := g.standing()
	if cluster.passive != nil {
		return nil, cluster.passive
	}
	o.Topologies, o.Assigned = assignments(g.rollouts.all(cluster.image), s.name, m.storedHost)
	for i, a := range o.Topologies {
		o.Topologies[i].Release = cluster.withOrigin(a.Topology, a.Release)
	}
	r.Agents, s.assigned = ownAgents(r.Agents, m.Local, o.Topologies), o.Assigned
	keepNewer(o, &r, func(topology string) topologyState { return g.topologyState(cluster, topology, s.name) })
	if slices.ContainsFunc(o.Topologies, func(a Assignment) bool { return a.Trial }) {
		o.Interval = max(o.Interval/4, minReportInterval)
	}
	if o.Assigned == r.Assigned {
		o.Topologies = nil
	}
	for _, w := range o.Warnings {
		r.Problems = append(r.Problems, admin.HostProblem{Path: "host", Reason: w})
	}
	if now.Sub(s.cloneSeen) < SilentAfter { // an error: the one that is refused delivers nothing, and may be the original
		w := "a process at " + s.cloneAddress + " has this host's credentials and is refused; one of the two has a cloned disk, so stop the clone"
		o.Warnings, r.Problems = append(o.Warnings, w), append(r.Problems, admin.HostProblem{Path: "host", Reason: w, Error: true})
	}
	r.LastGood = nil
	s.report, s.heard = &r, now
	return o, nil
}

// ownAgents keeps a host's statistics out of the sums of topologies that it was not given.
func ownAgents(agents []Agent, local bool, assigned []Assignment) []Agent {
	if local {
		for i := range agents {
			agents[i].Topology += " (local)"
		}
		return agents
	}
	return slices.DeleteFunc(agents, func(a Agent) bool {
		return !slices.ContainsFunc(assigned, func(t Assignment) bool { return t.Topology == a.Topology })
	})
}

// sweep ends the sessions that are dead or no longer allowed, and tells hosts of new assignments.
func (g *gateway) sweep(context.Context) {
	image, current, now := g.image(), g.node.Current(), time.Now()
	if current && image == g.swept && now.Before(g.nextSweep) {
		return
	}
	all := g.sessions.list("")
	g.nextSweep = now.Add(min(time.Duration(len(all))*sweepGapPerHost, maxSweepGap))
	rollouts := g.rollouts.all(image)
	reassigned := g.swept == nil || !slices.EqualFunc(rollouts, g.swept.Objects(g.rollouts.kind), func(r row[rollout], o controller.Object) bool { return r.version == o.Version })
	g.swept = image
	for _, s := range all {
		s.mu.Lock()
		closed, idle, heard, assigned := s.closed, s.inFlight == 0, s.heard, s.assigned
		s.mu.Unlock()
		m := s.member.Load()
		latest := g.standing() // at least as new as m
		stored := g.hosts.get(latest.image, s.name).value
		known := m != nil && stored != nil && stored.FirstProducer == m.FirstProducer
		switch {
		case closed:
			if idle && !known {
				g.sessions.remove(s)
			}
		case !current, now.Sub(heard) > sessionTimeout && !s.moving(now), !g.port.isOpen(s.client), m != nil && (!known || g.revoked(latest.image, stored)):
			g.drop(s)
		case m != nil && (latest.passive != nil || latest.generation().ID != m.generation):
			g.drop(s)
		case reassigned && m != nil:
			if _, id := assignments(rollouts, s.name, m.storedHost); id != assigned {
				g.port.send(s.client, Frame{Op: OpChanged})
			}
		}
	}
}

// do asks a host's admin API. The answer is served from the console's origin, so the host
// chooses neither its headers nor a status that makes a browser act.
func (g *gateway) do(ctx context.Context, s *session, q peerhttp.Request) (*http.Response, error) {
	r, err := g.admin.Do(ctx, peerhttp.Member{ID: int32(s.client), Name: s.name, Up: true}, q)
	if err != nil {
		return nil, err
	}
	r.Header, r.Body = http.Header{"Content-Type": {"application/json"}}, http.MaxBytesReader(nil, r.Body, peerhttp.ResponseMax)
	if r.StatusCode != http.StatusOK && r.StatusCode < http.StatusBadRequest || r.StatusCode == http.StatusUnauthorized {
		r.StatusCode = http.StatusBadGateway
	}
	return r, nil
}
