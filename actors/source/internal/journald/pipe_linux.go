package journald

import (
	"os"

	"golang.org/x/sys/unix"
)

// pipeBytes is the most that Linux allows any user by default.
const pipeBytes = 1 << 20

// enlarge lets journalctl write on while the source pauses or waits for its channels.
func enlarge(pipe *os.File) {
	if conn, err := pipe.SyscallConn(); err == nil {
		_ = conn.Control(func(fd uintptr) {
			_, _ = unix.FcntlInt(fd, unix.F_SETPIPE_SZ, pipeBytes) // a smaller pipe is only slower
		})
	}
}
