// Package inprocess says who is behind a Kafka connection that no listener accepted: one
// from an agent, from a caller of the admin API, or from a node itself.
package inprocess

import (
	"errors"
	"io"
	"net"
	"sync"

	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// Host and Listener are where ACLs and the audit log see such a client come from.
const (
	Host     = "127.0.0.1"
	Listener = "in-process"
)

// Identity is such a client. The zero value is anonymous.
type Identity struct {
	// Node is a node's own maintenance, which needs no ACLs.
	Node bool `json:"node,omitempty"`
	// Agent is the agent's name, and Component the path of its source, channel or sink.
	Agent     string `json:"agent,omitempty"`
	Component string `json:"component,omitempty"`
	// Topic and Group are private to the component, and need no ACLs.
	Topic string `json:"topic,omitempty"`
	Group string `json:"group,omitempty"`
	// Caller and Host are those of the admin API's request that the client serves.
	Caller security.Principal `json:"caller,omitempty"`
	Host   string             `json:"host,omitempty"`
	// Origin is the id of the client's node if that is another one, else 0.
	Origin int32 `json:"-"`
}

// Principal is who ACLs take the client for.
func (id *Identity) Principal() security.Principal {
	switch {
	case id.Caller != "":
		return id.Caller
	case id.Node:
		return "Node:sluice" // no login yields this type
	case id.Agent != "":
		return security.User("agent-" + id.Agent)
	}
	return security.Anonymous
}

// Conn is a connection with a Label.
type Conn interface {
	net.Conn
	clientprops.Label
	SetIdentity(to Identity)
}

// Label is the part of a connection on which its client states an Identity, before the
// first write.
type Label struct {
	mu sync.Mutex
	id Identity
}

// Identity returns what has been stated.
func (l *Label) Identity() Identity {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.id
}

func (l *Label) edit(fn func(*Identity)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fn(&l.id)
}

// SetIdentity states everything at once.
func (l *Label) SetIdentity(to Identity) { l.edit(func(id *Identity) { *id = to }) }

// SetOwner names the component. The actor tree shows it in place of an address.
func (l *Label) SetOwner(path string) { l.edit(func(id *Identity) { id.Component = path }) }

// SetAgent names the agent.
func (l *Label) SetAgent(name string) { l.edit(func(id *Identity) { id.Agent = name }) }

// SetPrivate names the component's private topic and group; "" is none.
func (l *Label) SetPrivate(topic, group string) {
	l.edit(func(id *Identity) { id.Topic, id.Group = topic, group })
}

// Pipe is net.Pipe for a Kafka client. A server that goes away fails a write as a socket
// does: clients retry after that, but not after an error that they do not know.
func Pipe() (client, server net.Conn) {
	client, server = net.Pipe()
	return clientEnd{client}, server
}

type clientEnd struct{ net.Conn }

func (c clientEnd) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if errors.Is(err, io.ErrClosedPipe) {
		err = net.ErrClosed
	}
	return n, err
}
