package sharedport

import (
	"bufio"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// FromOwner reports whether the other end of conn is a socket on this machine, of this process's
// user or of root. Those can also use the node's admin socket. It is false without Linux's /proc.
func FromOwner(conn net.Conn) bool {
	own, err := netip.ParseAddrPort(conn.LocalAddr().String())
	peer, peerErr := netip.ParseAddrPort(conn.RemoteAddr().String())
	if err != nil || peerErr != nil || !peer.Addr().IsLoopback() && peer.Addr() != own.Addr() {
		return false
	}
	// A JVM reaches an IPv4 address through an IPv6 socket.
	uid := socketUser("/proc/net/tcp6", procAddress(peer, true), procAddress(own, true))
	if uid == "" {
		uid = socketUser("/proc/net/tcp", procAddress(peer, false), procAddress(own, false))
	}
	return uid == "0" || uid == strconv.Itoa(os.Geteuid())
}

// procAddress is a as the kernel prints it: in words of the machine's byte order.
func procAddress(a netip.AddrPort, v6 bool) string {
	ip := a.Addr().AsSlice()
	if v6 {
		ip = new(a.Addr().As16())[:]
	}
	var text []byte
	for ; len(ip) > 0; ip = ip[4:] {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(ip))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}

// socketUser returns the uid of an established socket in a table, or "". A closed one shows uid 0.
func socketUser(table, local, remote string) string {
	file, err := os.Open(table)
	if err != nil {
		return ""
	}
	defer func() { _ = file.Close() }()
	const established = "01"
	key := " " + local + " " + remote + " " + established + " "
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if _, rest, found := strings.Cut(lines.Text(), key); found {
			if fields := strings.Fields(rest); len(fields) > 3 { // queues, timer, retransmits, uid
				return fields[3]
			}
		}
	}
	return ""
}
