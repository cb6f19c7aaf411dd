package stall

import (
	"net"
	"sync"
	"syscall"
)

// Uploads measures the progress of large writes on connections that carry other traffic too.
// Heartbeats and retries of small requests move bytes for ever, but leave no backlog in a socket.
// The zero value is ready, and it is safe for concurrent use.
type Uploads struct {
	mu    sync.Mutex
	acked map[syscall.Conn]uint64 // at the last call of Sent
	sent  uint64
}

// Add begins to watch conn, if it is a socket.
func (u *Uploads) Add(conn net.Conn) {
	socket, ok := unwrap[syscall.Conn](conn)
	if !ok {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.acked == nil {
		u.acked = map[syscall.Conn]uint64{}
	}
	u.acked[socket] = countsOf(socket).acked
}

// Remove forgets conn.
func (u *Uploads) Remove(conn net.Conn) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if socket, ok := unwrap[syscall.Conn](conn); ok {
		delete(u.acked, socket)
	}
}

// Sent returns a count that has grown, since the last call, by the bytes acknowledged on those
// connections that have more to send now.
func (u *Uploads) Sent() uint64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	for socket, before := range u.acked {
		now := countsOf(socket)
		if now.backlog && now.acked > before {
			u.sent += now.acked - before
		}
		u.acked[socket] = now.acked
	}
	return u.sent
}
