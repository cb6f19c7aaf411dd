package direct

import (
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

func TestAListenerNeverBlocksWhileItIsDuplicated(t *testing.T) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	raw, err := l.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var done, blocked atomic.Bool
	var watch sync.WaitGroup
	watch.Go(func() {
		for !done.Load() {
			_ = raw.Control(func(fd uintptr) {
				if flags, err := unix.FcntlInt(fd, unix.F_GETFL, 0); err == nil && flags&unix.O_NONBLOCK == 0 {
					blocked.Store(true)
				}
			})
		}
	})
	for range 2000 {
		copied, err := duplicate(l)
		if err != nil {
			t.Error(err)
			break
		}
		_ = copied.Close()
	}
	done.Store(true)
	watch.Wait()
	if blocked.Load() {
		t.Error("the socket was blocking, so an Accept could have outlasted Close")
	}
}
