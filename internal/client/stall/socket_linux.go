package stall

import "golang.org/x/sys/unix"

func readCounts(fd int) counts {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return counts{}
	}
	return counts{acked: info.Bytes_acked, received: info.Bytes_received, backlog: info.Notsent_bytes > 0 || info.Unacked > 1}
}
