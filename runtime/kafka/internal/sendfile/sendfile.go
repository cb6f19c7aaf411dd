// Package sendfile bounds how many sockets refer to pages of the page cache.
//
// Pages that sendfile has queued cannot be evicted until the peer acknowledges them, which
// a stalled client never does.
package sendfile

import (
	"maps"
	"net"
	"sync"
	"syscall"
	"time"
)

// sweepEvery bounds how often a full Limiter asks the kernel about all its sockets.
const sweepEvery = 20 * time.Millisecond

// Limiter admits a fixed number of sockets at a time.
type Limiter struct {
	limit int

	mu       sync.Mutex
	admitted map[*Socket]bool // true between Acquire and Release
	swept    time.Time
}

// NewLimiter returns a Limiter for so many sockets.
func NewLimiter(sockets int) *Limiter {
	return &Limiter{limit: sockets, admitted: map[*Socket]bool{}}
}

// Socket is a TCP connection that files can be sent to.
type Socket struct {
	syscall.RawConn
	limiter *Limiter
	local   bool
}

// Wrap returns nil unless conn is a TCP connection on Linux.
func (l *Limiter) Wrap(conn net.Conn) *Socket {
	tcp, ok := conn.(*net.TCPConn)
	if !ok || !supported {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	peer, ok := conn.RemoteAddr().(*net.TCPAddr)
	return &Socket{RawConn: raw, limiter: l, local: ok && peer.IP.IsLoopback()}
}

// Local reports whether the peer has a loopback address.
func (s *Socket) Local() bool { return s.local }

// Acquire reports whether files may be sent to s until Release. It never waits, and is
// false for a nil Socket.
func (s *Socket) Acquire() bool {
	if s == nil {
		return false
	}
	l := s.limiter
	l.mu.Lock()
	defer l.mu.Unlock()
	_, ok := l.admitted[s]
	if !ok && len(l.admitted) >= l.limit && time.Since(l.swept) > sweepEvery {
		l.swept = time.Now()
		maps.DeleteFunc(l.admitted, func(other *Socket, sending bool) bool { return !sending && !other.queued() })
	}
	if ok = ok || len(l.admitted) < l.limit; ok {
		l.admitted[s] = true
	}
	return ok
}

// Release ends a successful Acquire. The socket counts until its send queue is empty.
func (s *Socket) Release() {
	s.limiter.mu.Lock()
	defer s.limiter.mu.Unlock()
	s.limiter.admitted[s] = false
}
