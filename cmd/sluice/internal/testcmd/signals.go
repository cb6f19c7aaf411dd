package testcmd

import (
	"context"
	"errors"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// endedBy is the error of a run that sig has ended, with the exit code that a shell would give.
func endedBy(sig syscall.Signal) error { return &cli.ExitError{Code: 128 + int(sig)} }

// untilStopped returns a context that ends on a signal, or when nobody reads out any more.
// Its cause is the command's error.
func untilStopped(parent context.Context, out io.Writer) (context.Context, context.CancelCauseFunc) {
	ctx, cancel := context.WithCancelCause(context.WithoutCancel(parent))
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	if !signal.Ignored(syscall.SIGHUP) { // as under nohup
		signal.Notify(signals, syscall.SIGHUP)
	}
	// Writing to a closed pipe must fail and not kill. The signal also comes from sockets, so it means nothing.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	go func() {
		defer signal.Stop(signals) // a second signal ends the process; the janitor then cleans up
		tick := time.NewTicker(200 * time.Millisecond)
		defer tick.Stop()
		for ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-parent.Done():
				cancel(endedBy(syscall.SIGINT))
			case sig := <-signals:
				number, _ := sig.(syscall.Signal)
				cancel(endedBy(number))
			case <-tick.C:
				if unread(out) {
					cancel(endedBy(syscall.SIGPIPE))
				}
			}
		}
	}()
	return ctx, cancel
}

// unread reports whether out is a pipe without a reader. A long test writes nothing that would tell.
func unread(out io.Writer) bool {
	f, ok := out.(*os.File)
	if !ok {
		return false
	}
	fds := []unix.PollFd{{Fd: int32(f.Fd())}}
	_, err := unix.Poll(fds, 0)
	return err == nil && fds[0].Revents&unix.POLLERR != 0
}

// output ends the run when it cannot be written.
type output struct {
	w    io.Writer
	stop context.CancelCauseFunc
}

func (o output) Write(p []byte) (int, error) {
	n, err := o.w.Write(p)
	if errors.Is(err, syscall.EPIPE) {
		o.stop(endedBy(syscall.SIGPIPE))
	} else if err != nil {
		o.stop(err)
	}
	return n, err
}
