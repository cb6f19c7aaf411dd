package direct

import (
	"cmp"
	"errors"
	"net"
	"os"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"golang.org/x/sys/unix"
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
	taken, err := duplicate(tcp)
	if err == nil {
		_ = tcp.SetDeadline(time.Unix(1, 0)) // it fails only if s has stopped. Closing would make its loop spin
	}
	return taken, err
}

// duplicate avoids l.File, whose use makes the socket block for a moment. An Accept that begins
// then ignores its deadline, and l.Close waits for it for ever.
func duplicate(l *net.TCPListener) (net.Listener, error) {
	raw, err := l.SyscallConn()
	if err != nil {
		return nil, err
	}
	var copied int
	var dupErr error
	err = raw.Control(func(fd uintptr) { copied, dupErr = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if err := cmp.Or(err, dupErr); err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(copied), l.Addr().String())
	defer func() { _ = file.Close() }()
	return net.FileListener(file)
}

// Admit does with a connection from TakeListener what the accept loop of s would have done.
// It returns after the TLS handshake.
func Admit(s *server.Server, conn net.Conn) {
	reload := field[sync.RWMutex](s, "reloadMu")
	reload.RLock()
	defer reload.RUnlock()
	acceptRoute(s, conn)
}
