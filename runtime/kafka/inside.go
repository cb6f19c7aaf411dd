package kafka

import (
	"cmp"
	"net"

	"github.com/sluicehq/sluice/runtime/internal/inprocess"
)

// InsideAddr is where clients in the process of a node find it, whatever its port
// is and also if it has none. No machine has such a name.
const InsideAddr = "this-node:9092"

const (
	insideHost = "this-node"
	insidePort = 9092
)

// Connect opens a connection to the server for a client in the same process. It
// is served like any other, but there is no socket: what one side writes is
// copied to where the other reads. It returns nil if the server takes none.
func (s *Server) Connect() net.Conn {
	client, server := inprocess.Pipe()
	label := new(inprocess.Label)
	if !s.admit(inside{server, label}, inprocess.Host) {
		return nil
	}
	return inside{client, label}
}

// inside is either end of a connection of Connect. The client says on the label who it is.
type inside struct {
	net.Conn
	*inprocess.Label
}

var _ inprocess.Conn = inside{}

// identify takes the identity of an in-process client from its label, once its first
// request has come. Only the reader calls it.
func (c *conn) identify() {
	if c.client.inProcess != nil {
		return
	}
	if end, ok := c.socket.(inside); ok {
		c.client.inProcess = new(end.Identity())
		if o := &c.server.o; o.Authorizer != nil || o.Audit != nil || c.client.inProcess.Caller != "" {
			c.client.principal = string(c.client.inProcess.Principal())
		}
	}
}

// peerOf is the other end of socket, as the actor tree shows it.
func peerOf(socket net.Conn) string {
	if end, ok := socket.(inside); ok {
		return cmp.Or(end.Identity().Component, "in-process")
	}
	return socket.RemoteAddr().String()
}
