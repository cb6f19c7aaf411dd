package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/denial"
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/runtime/transport"
)

// agentAccess is how a node's agents keep their identity on the way to the cluster's
// topics, and what ACLs deny them. An agent has no password, so in a secured cluster it
// reaches other nodes through a tunnel, not through their listeners. So it does where a link is broken.
type agentAccess struct {
	kafka   *kafkaService
	denials denial.Recorder // of all clients
	agents  *denial.Agents
	tunnel  *tunnel.Tunnel // nil: the node is alone
	secured bool           // by ACLs, TLS or SASL
	sockets peerSockets
	unwatch func()

	mu     sync.Mutex
	server *kafka.Server // for the agents of other nodes; nil until the first comes
	closed bool
}

const tunnelActor = "tunnel"

func (ks *kafkaService) newAgentAccess(system *actor.ActorSystem) *agentAccess {
	a := &agentAccess{kafka: ks, agents: denial.NewAgents(ks.security.Authorizer, ks.env.Log)}
	a.denials.Audit, a.denials.OnAgent = ks.security.audit, a.denied
	if ks.cluster.meeting == nil {
		return a
	}
	listeners, _ := ks.env.Config.Kafka.Listeners() // listen reports the error
	a.secured = ks.security.Authorizer != nil || slices.ContainsFunc(listeners, func(l config.Listener) bool { return l.Protocol.TLS() || l.Protocol.SASL() })
	a.tunnel = tunnel.New(tunnel.Options{
		Node: ks.env.Config.BrokerID(), Accept: a.accept, Note: a.noted,
		Send: func(to int32, s tunnel.Segment) {
			if to != ks.env.Config.BrokerID() { // only the transport copies Data
				system.Root.Send(actor.NewPID(strconv.Itoa(int(to)), tunnelActor), s)
			}
		},
	})
	owner := task.Logged(ks.env.Log, "tunnel")
	_, err := system.Root.SpawnNamed(actor.PropsFromFunc(func(ctx actor.Context) {
		defer task.Recover(owner) // protoactor would stop it for good after ten panics
		if s, ok := ctx.Message().(tunnel.Segment); ok {
			a.tunnel.Receive(s)
		}
	}), tunnelActor)
	if err != nil {
		panic(fmt.Sprintf("start the tunnel: %v", err)) // nothing else has this name
	}
	a.sockets.links = map[int32]peerLink{}
	a.unwatch = ks.cluster.meeting.transport.Watch(func(p transport.Peer) {
		if !p.Up || a.relayed(p.Node) {
			a.sockets.drop(p.Node)
		}
		if !p.Up {
			task.Go(owner, func() { a.tunnel.Drop(p.Node) }) // it sends, which a watcher must not
		}
	})
	return a
}

func (a *agentAccess) relayed(node int32) bool {
	return a.kafka.cluster.meeting.transport.Relayed(node)
}

// isDown is false for a node that has not been heard of yet.
func (a *agentAccess) isDown(node int32) bool {
	return slices.ContainsFunc(a.kafka.cluster.meeting.transport.Peers(), func(p transport.Peer) bool { return p.Node == node && !p.Up })
}

// tunneled is an agent's end of a connection to another node.
type tunneled struct {
	net.Conn
	*inprocess.Label
}

var _ inprocess.Conn = tunneled{}

// dial connects to another node, which clients reach at address; loops says that from here the address
// leads back to this node. It returns nil if the node refuses: the client then dials, and reports the error.
func (a *agentAccess) dial(node int32, address string, loops bool) net.Conn {
	if a.tunnel == nil {
		return nil
	}
	if link := a.sockets.link(node); !a.secured && !loops && !a.relayed(node) {
		if conn, err := dialPeer(link, address); err == nil || errors.Is(err, syscall.ECONNREFUSED) {
			return conn
		}
	}
	client, end := inprocess.Pipe()
	label := new(inprocess.Label)
	a.tunnel.Join(end, node, func() []byte {
		preamble, _ := json.Marshal(label.Identity()) // strings always encode
		return preamble
	})
	return tunneled{client, label}
}

// accept serves a client in the process of another node, as who that node says it is.
func (a *agentAccess) accept(from int32, preamble []byte) net.Conn {
	if string(preamble) == peerhttp.Preamble {
		return a.kafka.Peers.Accept()
	}
	id, server := inprocess.Identity{Origin: from}, a.serverForPeers()
	if server == nil || json.Unmarshal(bytes.TrimPrefix(preamble, []byte(callerPreamble)), &id) != nil {
		return nil
	}
	server.SetAutoCreate(a.kafka.autoCreate.Load())
	return identified(server.Connect(), id)
}

// identified states who uses conn, and returns it. conn may be nil, or a plain socket to another
// node of an unsecured cluster, which carries no identity.
func identified(conn net.Conn, id inprocess.Identity) net.Conn {
	if labeled, ok := conn.(inprocess.Conn); ok {
		labeled.SetIdentity(id)
	}
	return conn
}

func (a *agentAccess) serverForPeers() *kafka.Server {
	a.mu.Lock()
	defer a.mu.Unlock()
	if s := a.kafka.served.Load(); a.server == nil && !a.closed && s != nil && s.addr != "" {
		a.server = kafka.New(a.kafka.serverOptions(s.broker, kafka.Options{Inside: true, Tunneled: true}))
	}
	return a.server
}

// denied has the agent's own node report the ACL that it lacks.
func (a *agentAccess) denied(m denial.Missing, origin int32) {
	if origin == 0 {
		a.agents.Note(m)
		return
	}
	note, _ := json.Marshal(missingNote{m.Component, m.Principal, int8(m.Operation), int8(m.Resource.Type), m.Resource.Name})
	a.tunnel.Notify(origin, note)
}

func (a *agentAccess) noted(_ int32, note []byte) {
	var m missingNote
	if json.Unmarshal(note, &m) == nil {
		a.agents.Note(denial.Missing{
			Component: m.Component, Principal: m.Principal, Operation: acl.Operation(m.Operation),
			Resource: acl.Resource{Type: acl.ResourceType(m.Type), Name: m.Name},
		})
	}
}

// missingNote is a denial.Missing between nodes, with Kafka's numbers.
type missingNote struct {
	Component string             `json:"component"`
	Principal security.Principal `json:"principal"`
	Operation int8               `json:"operation"`
	Type      int8               `json:"type"`
	Name      string             `json:"name"`
}

// missingACLs are the reasons for health. A sink reports its denial as its own failure.
func (a *agentAccess) missingACLs(running agentFinder) (reasons []admin.Reason) {
	for _, b := range a.agents.Blocked() {
		name, _, _ := strings.Cut(strings.TrimPrefix(b.Component, "agent/"), "/")
		if _, runs := running(name); runs {
			reasons = append(reasons, admin.Reason{Part: b.Component, State: agent.Backoff, Reason: b.Error(), Since: b.Since})
		}
	}
	return reasons
}

// close lets the agents of other nodes have the answers to what they have begun.
func (a *agentAccess) close(ctx context.Context) {
	if a.tunnel == nil {
		return
	}
	a.mu.Lock()
	a.closed = true
	server := a.server
	a.mu.Unlock()
	if server != nil {
		_ = server.Close(ctx) // it fails only by cutting off what took too long
	}
	a.unwatch()
	a.tunnel.Close()
}

func (ks *kafkaService) newPeers() *peerhttp.Network {
	return peerhttp.New(peerhttp.Options{
		Removed: ks.cluster.removedButRunning,
		Members: ks.cluster.members,
		// Only a node with a broker has other members, and by then it has a tunnel.
		Join: func(conn net.Conn, to int32) {
			ks.agentAccess.tunnel.Join(conn, to, func() []byte { return []byte(peerhttp.Preamble) })
		},
	})
}

// peerDialTimeout is how long an agent tries another node's listener before it takes the tunnel.
const peerDialTimeout = 2 * time.Second

// peerSockets are the agents' connections to the Kafka listeners of other nodes. They are closed
// when the link to their node fails, which their clients would notice only by a long timeout.
type peerSockets struct {
	mu    sync.Mutex
	links map[int32]peerLink
}

type peerLink struct {
	ctx    context.Context
	cancel context.CancelFunc
}

// link returns a context that ends with the next drop of node.
func (s *peerSockets) link(node int32) context.Context {
	s.mu.Lock()
	defer s.mu.Unlock()
	link, ok := s.links[node]
	if !ok {
		link.ctx, link.cancel = context.WithCancel(context.Background())
		s.links[node] = link
	}
	return link.ctx
}

// drop closes the connections to node. It does not block.
func (s *peerSockets) drop(node int32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if link, ok := s.links[node]; ok {
		link.cancel()
		delete(s.links, node)
	}
}

// dialPeer opens a connection that ends with link.
func dialPeer(link context.Context, address string) (net.Conn, error) {
	conn, err := (&net.Dialer{Timeout: peerDialTimeout}).DialContext(link, "tcp", address)
	if err != nil {
		return nil, err
	}
	release := context.AfterFunc(link, task.Guard(task.Logged(nil, "agent connection"), func() { _ = conn.Close() }))
	return &peerSocket{conn, release}, nil
}

type peerSocket struct {
	net.Conn
	release func() bool
}

func (s *peerSocket) Close() error {
	s.release()
	return s.Conn.Close()
}
