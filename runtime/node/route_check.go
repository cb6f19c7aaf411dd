package node

import (
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/transport"
)

const (
	// routeCheckEvery also gives nodes that start together the time to connect, before the first check.
	routeCheckEvery   = 5 * time.Second
	routeCheckTimeout = 2 * time.Second
)

// routeState is what a waiting node finds at one of its routes.
type routeState int

const (
	routeUnreachable routeState = iota
	routeUnknownHost
	routeClosed
	routeSilent  // as a node with TLS is, until it gets a ClientHello
	routeAnswers // as a node without TLS does
)

func probeRoute(ctx context.Context, address string) routeState {
	socket, err := (&net.Dialer{Timeout: routeCheckTimeout}).DialContext(ctx, "tcp", address)
	if _, unknown := errors.AsType[*net.DNSError](err); unknown {
		return routeUnknownHost
	}
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return routeClosed
	case err != nil:
		return routeUnreachable
	}
	defer func() { _ = socket.Close() }()
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	_ = socket.SetDeadline(time.Now().Add(routeCheckTimeout))
	_, _ = socket.Write([]byte("C")) // as CONNECT begins, so that a shared port sends INFO at once; too short for TLS to refuse
	switch n, err := socket.Read(make([]byte, 1)); {
	case n > 0:
		return routeAnswers
	case errors.Is(err, os.ErrDeadlineExceeded):
		return routeSilent
	}
	return routeClosed // a standalone node, or a proxy with nothing behind it
}

// routeCheck explains why a starting node does not reach its cluster. The cause is often a setting of the
// other node, which logs it where the operator of this one does not look.
type routeCheck struct {
	routes []string
	tls    bool
	// joins means that the node creates no cluster, so its route may lead to a standalone node.
	joins bool
	// soleVoter and weakerListener are the remedies in the terms of Kafka's settings, or "".
	soleVoter, weakerListener string
}

func newRouteCheck(n config.Node) routeCheck {
	c := n.Cluster
	check := routeCheck{routes: otherRoutes(c), tls: c.CertFile != "" || c.KeystoreOf != "", joins: len(c.Bootstrap) == 0}
	if kafkas := n.ServerProperties; kafkas != nil {
		check.soleVoter, check.weakerListener = kafkas.Remedies.SoleVoter, kafkas.Remedies.WeakerListener
	}
	return check
}

// step takes the state of each route, and whether a key or certificate was refused lately.
func (c routeCheck) step(states []routeState, refused bool) string {
	var text []string
	say := func(sentence string) {
		if sentence != "" {
			text = append(text, sentence)
		}
	}
	found := func(state routeState, sentence string) bool {
		var at []string
		for i, route := range c.routes {
			if states[i] == state {
				at = append(at, route)
			}
		}
		if len(at) > 0 {
			say(strings.Replace(sentence, "ROUTES", strings.Join(at, ", "), 1))
		}
		return len(at) > 0
	}
	found(routeUnknownHost, "The host name of ROUTES does not resolve")
	found(routeUnreachable, "ROUTES cannot be reached: check the network and its firewalls")
	if found(routeClosed, "Nothing listens at ROUTES") {
		say(c.standaloneRemedy())
	}
	switch {
	case c.tls && found(routeAnswers, "This node uses TLS between nodes, and ROUTES does not"),
		!c.tls && found(routeSilent, "ROUTES expects TLS, or is frozen; this node uses no TLS between nodes"):
		if c.weakerListener == "" {
			say("Give every node --cluster-cert, --cluster-cert-key and --cluster-ca, or the same protocol on its controller listener")
		}
	case refused && c.tls:
		say("A certificate or key was refused: each node needs a certificate for its host name from a CA that all trust, and the same --cluster-key or inter-broker password, if any")
	case refused:
		say("A key was refused: every node needs the same --cluster-key, or the same inter-broker password")
	}
	if len(text) > 0 {
		say(c.weakerListener)
	}
	return strings.Join(text, ". ")
}

func (c routeCheck) standaloneRemedy() string {
	if c.soleVoter == "" && c.joins {
		return "If a standalone node runs there, restart it with --cluster, and with --bootstrap (SLUICE_BOOTSTRAP) naming it alone"
	}
	return c.soleVoter
}

// checkRoutes keeps routeProblem up to date until ctx ends.
func (m *membership) checkRoutes(ctx context.Context) {
	defer m.routeProblem.Store(nil)
	t, refusals := m.meeting.transport, uint64(0)
	if !backoff.Sleep(ctx, routeCheckEvery) {
		return
	}
	check := newRouteCheck(m.env.Config) // it may look up names
	for ok := true; ok; ok = backoff.Sleep(ctx, routeCheckEvery) {
		before := refusals
		refusals = t.Figures().Refused[transport.WrongKey]
		if m.reachesCluster() {
			m.routeProblem.Store(nil)
			continue
		}
		states := task.Map(check.routes, func(route string) routeState { return probeRoute(ctx, route) })
		m.routeProblem.Store(new(check.step(states, refusals > before)))
	}
}

// reachesCluster reports whether a peer is up, and a node has been heard to be in a cluster.
func (m *membership) reachesCluster() bool {
	return m.hasPeer() && len(m.meeting.transport.InCluster()) > 0
}

func (m *membership) hasPeer() bool {
	return slices.ContainsFunc(m.meeting.transport.Peers(), func(p transport.Peer) bool { return p.Up })
}
