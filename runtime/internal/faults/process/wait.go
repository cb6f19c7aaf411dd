package process

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/socketpath"
	"github.com/sluicehq/sluice/internal/task"
)

// stayDown is a killed node. It returns when the node is to start again.
func stayDown(o order) {
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer signal.Stop(signals)
	w := startWaiting(o)
	killOrphans(o.Inherited)
	for w.over.Err() == nil {
		select {
		case <-w.over.Done():
		case s := <-signals:
			switch s {
			case os.Interrupt:
				w.close()
				os.Exit(130)
			case syscall.SIGTERM:
				w.close()
				os.Exit(0)
			}
		}
	}
	w.close()
	reason := "healed"
	if w.over.Err() == context.DeadlineExceeded {
		reason = "expired"
	}
	stderrLog().Info("fault ended", "id", o.Fault.ID, "fault", o.Fault.Summary, "reason", reason)
}

// killOrphans does what a service manager does after a crash: it kills the commands of exec
// sources and the JVMs, which lead process groups of their own. They would run twice.
func killOrphans(inherited []int) {
	for _, pid := range children() {
		if slices.Contains(inherited, pid) {
			continue
		}
		_ = syscall.Kill(-pid, syscall.SIGKILL) // fails unless it leads a group
		_ = syscall.Kill(pid, syscall.SIGKILL)
		_, _ = syscall.Wait4(pid, nil, 0, nil)
	}
}

// pauseParent is the helper of a paused node. It returns its exit code.
func pauseParent(o order) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGPIPE)
	defer stop()
	w := startWaiting(o)
	defer w.close()
	task.Go(w.crashed, func() {
		_, _ = io.Copy(io.Discard, os.Stdin)
		w.end()
	})
	send := func(s syscall.Signal) error {
		if os.Getppid() != o.Node { // it has died, and its pid may be another's
			return nil
		}
		return syscall.Kill(o.Node, s)
	}
	err := send(syscall.SIGSTOP)
	if err == nil {
		_ = task.Wait(ctx, w.over.Done())
		err = send(syscall.SIGCONT)
	}
	if err != nil {
		stderrLog().Error("cannot signal the node", "pid", o.Node, "err", err)
		return 1
	}
	return 0
}

func stderrLog() *slog.Logger { return slog.New(slog.NewTextHandler(os.Stderr, nil)) }

// waiter counts a fault's time down and serves its wake socket.
type waiter struct {
	order
	over     context.Context
	end      context.CancelFunc
	listener *net.UnixListener // nil if it could not be opened
	closed   chan struct{}
}

func startWaiting(o order) *waiter {
	w := &waiter{order: o, closed: make(chan struct{})}
	w.over, w.end = context.WithTimeout(context.Background(), time.Duration(o.Fault.Fault.For))
	if err := w.listen(); err != nil {
		stderrLog().Warn("this fault cannot be healed early", "id", o.Fault.ID, "err", err)
		return w
	}
	task.Go(w.crashed, func() {
		for {
			conn, err := w.listener.Accept()
			if err != nil {
				return
			}
			task.Go(w.crashed, func() { w.serve(conn) })
		}
	})
	return w
}

func (w *waiter) listen() error {
	short, done, err := socketpath.Short(w.Socket)
	if err != nil {
		return err
	}
	defer done()
	_ = os.Remove(w.Socket)
	defer syscall.Umask(syscall.Umask(0o177)) // for the node's user only; nothing else creates files yet
	if w.listener, err = net.ListenUnix("unix", &net.UnixAddr{Name: short, Net: "unix"}); err == nil {
		w.listener.SetUnlinkOnClose(false)
	}
	return err
}

// serve speaks the protocol of chaos.WakeSocketName.
func (w *waiter) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	a := w.Fault
	ends, _ := w.over.Deadline()
	a.SecondsLeft = max(0, time.Until(ends).Round(time.Millisecond).Seconds())
	var request chaos.HealRequest
	if json.NewEncoder(conn).Encode(a) == nil && json.NewDecoder(io.LimitReader(conn, 1024)).Decode(&request) == nil && request.ID == a.ID {
		w.end()
		<-w.closed
	}
}

func (w *waiter) close() {
	w.end()
	if w.listener != nil {
		_ = w.listener.Close()
		_ = os.Remove(w.Socket)
	}
	close(w.closed)
}

// crashed ends the fault early: a helper that died would leave its node stopped for good.
func (w *waiter) crashed(err error) {
	task.Logged(stderrLog(), "fault "+w.Fault.ID)(err)
	w.end()
}
