package peeruid

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"
)

// scanProc looks for the socket in /proc/net. An IPv6 socket can hold an IPv4 connection,
// as Java's do.
func scanProc(from, to netip.AddrPort) (socket, error) {
	if from.Addr().Is4() {
		if s, err := scanTable("/proc/net/tcp", procAddress(from), procAddress(to)); !errors.Is(err, errClosed) {
			return s, err
		}
	}
	wide := func(a netip.AddrPort) string {
		return procAddress(netip.AddrPortFrom(netip.AddrFrom16(a.Addr().As16()), a.Port()))
	}
	return scanTable("/proc/net/tcp6", wide(from), wide(to))
}

// procAddress is the kernel's spelling: 32-bit words in the machine's byte order.
func procAddress(a netip.AddrPort) string {
	var text []byte
	for ip := a.Addr().AsSlice(); len(ip) > 0; ip = ip[4:] {
		text = fmt.Appendf(text, "%08X", binary.NativeEndian.Uint32(ip))
	}
	return fmt.Sprintf("%s:%04X", text, a.Port())
}

func scanTable(path, from, to string) (socket, error) {
	f, err := os.Open(path)
	if err != nil {
		return socket{}, err
	}
	defer func() { _ = f.Close() }()
	lines := bufio.NewScanner(f)
	for lines.Scan() {
		// sl, local address, remote address, state, queues, timer, retransmits, uid, timeout, inode
		field := strings.Fields(lines.Text())
		if len(field) < 10 || field[1] != from || field[2] != to {
			continue
		}
		state, badState := strconv.ParseUint(field[3], 16, 8)
		uid, badUID := strconv.ParseUint(field[7], 10, 32)
		inode, badInode := strconv.ParseUint(field[9], 10, 32)
		return socket{uint8(state), uint32(uid), uint32(inode)}, errors.Join(badState, badUID, badInode)
	}
	return socket{}, cmp.Or(lines.Err(), errClosed)
}
