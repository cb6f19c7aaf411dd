package predecessor

import (
	"context"
	"errors"
	"net"
	"runtime"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
)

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
