package peeruid

import (
	"encoding/binary"
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

// These are the structures of sock_diag(7). Ports and addresses are in network byte order.
type (
	diagID struct {
		SrcPort, DstPort [2]byte
		Src, Dst         [16]byte
		Interface        uint32
		Cookie           [2]uint32
	}
	diagRequest struct {
		Header                   unix.NlMsghdr
		Family, Protocol, Ext, _ uint8
		States                   uint32
		ID                       diagID
	}
	diagResponse struct {
		Header                                     unix.NlMsghdr
		Family, State, _, _                        uint8
		ID                                         diagID
		Expires, ReadQueue, WriteQueue, UID, Inode uint32
	}
)

// askSockDiag looks up the socket that is connected from one address to the other. Without
// one the kernel may answer with a listener on from's port, which its state gives away.
func askSockDiag(from, to netip.AddrPort) (socket, error) {
	const everything = ^uint32(0)
	q := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: everything}
	if from.Addr().Is4() {
		q.Family = unix.AF_INET
	}
	q.Header = unix.NlMsghdr{Len: uint32(binary.Size(q)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST}
	q.ID.Cookie = [2]uint32{everything, everything}
	binary.BigEndian.PutUint16(q.ID.SrcPort[:], from.Port())
	binary.BigEndian.PutUint16(q.ID.DstPort[:], to.Port())
	copy(q.ID.Src[:], from.Addr().AsSlice())
	copy(q.ID.Dst[:], to.Addr().AsSlice())
	request, err := binary.Append(nil, binary.NativeEndian, q)
	if err != nil {
		return socket{}, err
	}

	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return socket{}, err
	}
	defer func() { _ = unix.Close(fd) }()
	// The kernel has queued its answer when Sendto returns.
	if err := unix.Sendto(fd, request, 0, &unix.SockaddrNetlink{Family: unix.AF_NETLINK}); err != nil {
		return socket{}, err
	}
	var buf [1024]byte
	n, sender, err := unix.Recvfrom(fd, buf[:], 0)
	if err != nil {
		return socket{}, err
	}
	if nl, ok := sender.(*unix.SockaddrNetlink); !ok || nl.Pid != 0 {
		return socket{}, errors.New("sock_diag: the answer is not the kernel's")
	}
	var r diagResponse
	if _, err := binary.Decode(buf[:n], binary.NativeEndian, &r); err != nil || r.Header.Type != unix.SOCK_DIAG_BY_FAMILY {
		return socket{}, errClosed
	}
	return socket{state: r.State, uid: r.UID, inode: r.Inode}, nil
}
