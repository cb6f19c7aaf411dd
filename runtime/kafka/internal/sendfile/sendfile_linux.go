package sendfile

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

const supported = true

// LimitUnsent sets how many bytes the kernel queues beyond those in flight.
func (s *Socket) LimitUnsent(bytes int) {
	_ = s.Control(func(fd uintptr) { // best effort; the write reports a closed socket
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT, bytes)
	})
}

// writeMax keeps a Write, which cannot be preempted, well below a millisecond.
const writeMax = 1 << 20

// Write writes what a non-blocking socket takes of b. Go's scheduler is not told of the
// call: that would wake its monitor thread between every two files.
func Write(socket uintptr, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall(unix.SYS_WRITE, socket, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(min(len(b), writeMax)))
	switch errno {
	case 0:
		return int(n), nil
	case unix.EINTR:
		return 0, nil
	}
	return 0, errno
}

// queued reports whether s is open and has bytes that its peer has not acknowledged.
func (s *Socket) queued() (yes bool) {
	_ = s.Control(func(fd uintptr) {
		n, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
		yes = err == nil && n > 0
	})
	return yes
}
