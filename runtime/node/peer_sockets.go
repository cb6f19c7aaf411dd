package node

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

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
