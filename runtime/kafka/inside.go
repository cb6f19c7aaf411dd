package kafka

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
)

// InsideAddr is where clients in the process of a node find it, whatever its port
// is and also if it has none. No machine has such a name.
const InsideAddr = "this-node:9092"

const (
	insideHost = "this-node"
	insidePort = 9092
	insideFrom = "127.0.0.1" // where such clients seem to come from
)

// Connect opens a connection to the server for a client in the same process. It
// is served like any other, but there is no socket: what one side writes is
// copied to where the other reads. It returns nil if the server takes none.
func (s *Server) Connect() net.Conn {
	client, server := net.Pipe()
	end := &insideServer{Conn: server}
	if !s.admit(end, insideFrom) {
		return nil
	}
	return inside{client, end}
}

// inside is the client's end. A server that goes away is told as a socket tells
// it: clients try again after that, and after nothing that they do not know.
type inside struct {
	net.Conn
	server *insideServer
}

// insideServer is the server's end.
type insideServer struct {
	net.Conn
	owner atomic.Pointer[string]
}

// SetOwner names the source or channel that uses the connection. The actor tree
// shows that in place of an address.
func (c inside) SetOwner(path string) { c.server.owner.Store(&path) }

// peerOf is the other end of socket, as the actor tree shows it.
func peerOf(socket net.Conn) string {
	end, ok := socket.(*insideServer)
	if !ok {
		return socket.RemoteAddr().String()
	}
	if owner := end.owner.Load(); owner != nil {
		return *owner
	}
	return "in-process"
}

func (c inside) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if errors.Is(err, io.ErrClosedPipe) {
		err = net.ErrClosed
	}
	return n, err
}
