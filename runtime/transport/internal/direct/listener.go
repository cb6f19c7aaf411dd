package direct

import (
	"errors"
	"net"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// TakeListener returns the route listener of s, which must be listening; s accepts nothing more
// by itself. It has no hook for its listener, and behind a proxy it would take every peer for
// 127.0.0.1. Its accept loop goes on timing out once a second, and logs that.
func TakeListener(s *server.Server) (net.Listener, error) {
	mu, listener := field[sync.RWMutex](s, "mu"), field[net.Listener](s, "routeListener")
	if !canCreateRoutes || mu == nil || listener == nil || field[sync.RWMutex](s, "reloadMu") == nil {
		return nil, errors.New("this program's nats-server is not the version that sluice requires")
	}
	mu.RLock()
	tcp, ok := (*listener).(*net.TCPListener)
	mu.RUnlock()
	if !ok {
		return nil, net.ErrClosed
	}
	file, err := tcp.File()
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	taken, err := net.FileListener(file)
	if err == nil {
		_ = tcp.SetDeadline(time.Unix(1, 0)) // it fails only if s has stopped. Closing would make its loop spin
	}
	return taken, err
}

// Admit does with a connection from TakeListener what the accept loop of s would have done.
// It returns after the TLS handshake.
func Admit(s *server.Server, conn net.Conn) {
	reload := field[sync.RWMutex](s, "reloadMu")
	reload.RLock()
	defer reload.RUnlock()
	acceptRoute(s, conn)
}
