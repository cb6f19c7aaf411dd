package stall

import "golang.org/x/sys/unix"

func movedBySocket(fd int) uint64 {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return 0
	}
	return info.Bytes_acked + info.Bytes_received
}
