package direct

import (
	"bufio"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net"
	"reflect"
	"slices"
	"sync"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/sluicehq/sluice/internal/task"
)

// ErrPassword says that a sender does not know the routes' password.
var ErrPassword = errors.New("direct connection without the cluster's key")

// Acceptor is a server's CustomRouterAuthentication. It admits routes as the server would,
// and takes the connections of senders away from it.
type Acceptor struct {
	RouteUser, Password string // empty: anybody is admitted
	FrameLimit          int    // bytes
	// Deliver is given each frame, in a buffer of record's pool.
	Deliver func(frame []byte)
	Refused func(from net.Addr, err error)
	Owner   task.Owner

	mu sync.Mutex // guards sockets and closed
	// sockets maps each open socket to the connection that is read: itself, or TLS over it. Close
	// uses the socket, since closing TLS may wait for the peer.
	sockets map[net.Conn]net.Conn
	closed  bool // no reader starts once it is set, so that Close can wait for all
	readers sync.WaitGroup
}

// Check implements server.Authentication. The server is told that every sender is refused, so
// that it forgets the connection; it logs that as an authentication error of User.
func (a *Acceptor) Check(c server.ClientAuthentication) bool {
	login := c.GetOpts()
	known := a.RouteUser == "" || subtle.ConstantTimeCompare([]byte(login.Password), []byte(a.Password)) == 1
	if login.Username != User {
		return known && (a.RouteUser == "" || login.Username == a.RouteUser)
	}
	if !known {
		a.Refused(c.RemoteAddress(), ErrPassword)
	} else if conn := hijack(c); conn != nil {
		a.serve(conn)
	}
	return false
}

// Supported reports whether this program's NATS server has the private fields that hijack uses.
func Supported() bool {
	c := reflect.New(reflect.TypeOf((*server.Server).GetClient).Out(0).Elem()).Interface()
	return field[sync.RWMutex](c, "mu") != nil && field[net.Conn](c, "nc") != nil
}

// hijack returns the connection of c, and leaves the server a closed one. The server has no
// hook for its route listener, and behind a proxy of ours it would take every peer for
// 127.0.0.1. Unless Supported, the result is nil.
func hijack(c server.ClientAuthentication) net.Conn {
	mu, conn := field[sync.RWMutex](c, "mu"), field[net.Conn](c, "nc")
	if mu == nil || conn == nil {
		return nil
	}
	mu.Lock()
	defer mu.Unlock()
	taken := *conn
	if taken != nil {
		*conn, _ = net.Pipe()
		_ = (*conn).Close()
	}
	return taken
}

// field points to an unexported field of the struct that p points to, if it has that type.
func field[T any](p any, name string) *T {
	f := reflect.Indirect(reflect.ValueOf(p)).FieldByName(name)
	if !f.CanAddr() || f.Type() != reflect.TypeFor[T]() {
		return nil
	}
	return (*T)(f.Addr().UnsafePointer())
}

func (a *Acceptor) serve(conn net.Conn) {
	socket := conn
	if secured, ok := conn.(*tls.Conn); ok {
		socket = secured.NetConn()
	}
	if tcp, ok := socket.(*net.TCPConn); ok { // nothing else tells this end that the sender's machine is gone
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true})
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed {
		_ = socket.Close()
		return
	}
	if a.sockets == nil {
		a.sockets = map[net.Conn]net.Conn{}
	}
	a.sockets[socket] = conn
	a.readers.Go(task.Guard(a.Owner, func() {
		defer a.drop(socket)
		if err := a.read(conn); errors.Is(err, ErrProtocol) {
			a.Refused(conn.RemoteAddr(), err)
		}
	}))
}

func (a *Acceptor) read(conn net.Conn) error {
	if _, err := io.WriteString(conn, ok); err != nil {
		return err
	}
	r := bufio.NewReaderSize(conn, bufferBytes)
	for {
		frame, err := readFrame(r, a.FrameLimit)
		if err != nil {
			return err
		}
		a.Deliver(frame)
	}
}

func (a *Acceptor) drop(socket net.Conn) {
	_ = socket.Close()
	a.mu.Lock()
	defer a.mu.Unlock()
	delete(a.sockets, socket)
}

// Conns returns the open connections.
func (a *Acceptor) Conns() []net.Conn {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Collect(maps.Values(a.sockets))
}

// Close ends all connections, and returns when nothing more is delivered.
func (a *Acceptor) Close() {
	a.mu.Lock()
	a.closed = true
	for socket := range a.sockets {
		_ = socket.Close()
	}
	a.mu.Unlock()
	a.readers.Wait()
}
