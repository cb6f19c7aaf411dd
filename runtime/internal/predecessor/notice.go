package predecessor

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/internal/backoff"
)

const (
	noticeFile = "stopping"
	// lockTries, a millisecond apart, outlast a start that tests the lock.
	lockTries = 100
)

// Notice tells starts that need Dir or one of its ports that this process is stopping. Its file counts
// only while it is locked, so it ends with a process that is killed. It is safe for concurrent use.
type Notice struct {
	Dir string

	mu        sync.Mutex
	file      *os.File // locked, or nil
	addrs     []string // from AddPort, until they are posted
	sockets   []io.Closer
	withdrawn bool
}

// Post announces a stop that ends by deadline, which may be zero. It does nothing after Post
// or Withdraw. If it fails, as on a full disk, a start learns of the stop from the admin API.
func (n *Notice) Post(deadline time.Time) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.file != nil || n.withdrawn {
		return
	}
	n.postPorts()
	f, err := os.OpenFile(filepath.Join(n.Dir, noticeFile), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return
	}
	_, _ = f.WriteString(deadline.UTC().Format(time.RFC3339) + "\n") // the lock alone is enough
	for range lockTries {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	if err != nil {
		_ = f.Close()
		return
	}
	n.file = f
}

// Withdraw lets a waiting start go on. It comes after the store and all ports are closed.
func (n *Notice) Withdraw() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.withdrawn = true
	for _, socket := range n.sockets {
		_ = socket.Close()
	}
	n.sockets = nil
	if n.file == nil {
		return
	}
	_ = os.Remove(n.file.Name()) // unlocked, it means nothing
	_ = n.file.Close()
	n.file = nil
}

// portSocket names the abstract Unix socket that a stopping process holds for a TCP port. Like the
// port, it belongs to the network namespace and ends with the process, whatever its user or store.
func portSocket(addr string) (name string, ok bool) {
	_, port, err := net.SplitHostPort(addr)
	return "@sluice-stopping-" + port, err == nil && runtime.GOOS == "linux"
}

// AddPort makes Post cover the TCP port of addr, which this process has bound.
func (n *Notice) AddPort(addr string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.addrs = append(n.addrs, addr)
}

// postPorts is called under mu.
func (n *Notice) postPorts() {
	for _, addr := range n.addrs {
		name, ok := portSocket(addr)
		if !ok {
			continue
		}
		if socket, err := net.ListenPacket("unixgram", name); err == nil { // else a start does not wait
			n.sockets = append(n.sockets, socket)
		}
	}
	n.addrs = nil
}

// observePort says what the process that has the port of addr is doing, if there is one.
func observePort(addr string) observation {
	if name, ok := portSocket(addr); ok {
		if conn, err := net.Dial("unixgram", name); err == nil {
			_ = conn.Close()
			return observation{state: stopping}
		}
	}
	return observation{state: running}
}

// Bind calls listen, which binds addr, and repeats that while a process that is stopping has the
// port. It returns the last error. drain and report are as in Await.
func Bind(ctx context.Context, addr string, listen func() error, drain time.Duration, report func(left time.Duration)) error {
	w := waiter{drain: drain, began: time.Now()}
	for {
		owner := observePort(addr) // first, since a Notice ends after its ports are closed
		err := listen()
		if !errors.Is(err, syscall.EADDRINUSE) {
			return err
		}
		switch w.step(owner, time.Now()) {
		case proceed, giveUp:
			return err
		case waitAndReport:
			report(time.Until(w.limit).Round(time.Second))
		}
		if !backoff.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}
