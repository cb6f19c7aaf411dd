package peeruid

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

var errClosed = errors.New("the client's socket is closed, or not on this machine")

// socket is the kernel's record of a TCP socket.
type socket struct {
	state      uint8
	uid, inode uint32
}

// owner trusts only a connected socket that a process still holds. One that has been
// closed has no inode and reports uid 0, whoever made it.
func (s socket) owner() (uint32, error) {
	switch s.state {
	case unix.BPF_TCP_ESTABLISHED, unix.BPF_TCP_FIN_WAIT1, unix.BPF_TCP_FIN_WAIT2: // the latter after shutdown(SHUT_WR)
		if s.inode != 0 {
			return s.uid, nil
		}
	}
	return 0, errClosed
}

func lookup(c net.Conn) (uid uint32, err error) {
	switch c := c.(type) {
	case *net.UnixConn:
		err = control(c, func(fd int) error {
			cred, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
			if err == nil {
				uid = cred.Uid
			}
			return err
		})
	case *net.TCPConn:
		uid, err = tcpOwner(c, findSocket)
	default:
		err = fmt.Errorf("%T has no local peer", c)
	}
	if overflow, ambiguous := unmappedUID(); err == nil && ambiguous && uid == overflow {
		return 0, errors.New("the client's user is outside this process's user namespace")
	}
	return uid, err
}

func tcpOwner(c *net.TCPConn, find func(from, to netip.AddrPort) (socket, error)) (uint32, error) {
	s, err := find(addrPort(c.RemoteAddr()), addrPort(c.LocalAddr()))
	if err != nil {
		return 0, err
	}
	// After a reset, another user's new connection may have the same addresses and ports.
	// It cannot while this end is connected.
	if control(c, func(fd int) error { _, err := unix.Getpeername(fd); return err }) != nil {
		return 0, errClosed
	}
	return s.owner()
}

// findSocket prefers sock_diag, whose cost does not grow with the machine's sockets. A
// kernel may lack it, and a sandbox may forbid netlink.
func findSocket(from, to netip.AddrPort) (socket, error) {
	if s, err := askSockDiag(from, to); err == nil {
		return s, nil
	}
	return scanProc(from, to)
}

func addrPort(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr)
	at := tcp.AddrPort()
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}

func control(c syscall.Conn, do func(fd int) error) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var failed error
	err = raw.Control(func(fd uintptr) { failed = do(int(fd)) })
	return errors.Join(err, failed)
}

// unmappedUID is the id that stands for every user outside this user namespace, and
// whether there can be such users.
var unmappedUID = sync.OnceValues(func() (uint32, bool) {
	uid := uint64(65534)
	if text, err := os.ReadFile("/proc/sys/kernel/overflowuid"); err == nil {
		if set, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32); err == nil {
			uid = set
		}
	}
	mapping, _ := os.ReadFile("/proc/self/uid_map") // if it is unreadable, assume the worst
	return uint32(uid), strings.Join(strings.Fields(string(mapping)), " ") != "0 0 4294967295"
})
