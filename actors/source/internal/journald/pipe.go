package journald

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// refillTime is the pause after a read has emptied the pipe. journalctl writes 4 KiB at a time,
// and waking the reader for each write would cost both more than the entries do.
const refillTime = 4 * time.Millisecond

// newPipe returns a blocking pipe. That of os.Pipe is in Go's poller, which wakes a thread for
// each write even while nothing reads.
func newPipe() (r, w *os.File, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	var ends [2]int
	if err := unix.Pipe(ends[:]); err != nil {
		return nil, nil, os.NewSyscallError("pipe", err)
	}
	unix.CloseOnExec(ends[0])
	unix.CloseOnExec(ends[1])
	r = os.NewFile(uintptr(ends[0]), "journalctl")
	enlarge(r)
	return r, os.NewFile(uintptr(ends[1]), "journalctl"), nil
}

// tickingReader reads a pipe, and calls tick while it waits.
type tickingReader struct {
	ctx  context.Context
	pipe *os.File
	tick ticker
	// drained is true if the last read emptied the pipe.
	drained bool
}

func (r *tickingReader) Read(p []byte) (int, error) {
	if r.drained {
		time.Sleep(refillTime)
	}
	for ready := false; !ready; {
		deadline, err := r.tick(r.ctx)
		if err == nil {
			ready, err = awaitReadable(r.pipe, deadline)
		}
		if err != nil {
			return 0, err
		}
	}
	n, err := r.pipe.Read(p)
	r.drained = n < len(p)
	return n, err
}

// awaitReadable reports whether a read would not block. It may return early; a zero deadline is none.
func awaitReadable(pipe *os.File, deadline time.Time) (bool, error) {
	timeoutMs := -1
	if !deadline.IsZero() {
		timeoutMs = max(int(time.Until(deadline).Milliseconds())+1, 0)
	}
	n, err := unix.Poll([]unix.PollFd{{Fd: int32(pipe.Fd()), Events: unix.POLLIN}}, timeoutMs)
	if errors.Is(err, unix.EINTR) {
		return false, nil
	}
	return n > 0, os.NewSyscallError("poll", err)
}
