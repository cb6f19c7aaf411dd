package stall

import "golang.org/x/sys/unix"

// readCounts takes new bytes sent for acknowledged ones: they stop within a window of each other.
func readCounts(fd int) counts {
	info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return counts{}
	}
	return counts{acked: info.Txbytes - info.Txretransmitbytes, received: info.Rxbytes, backlog: info.Snd_sbbytes > info.Maxseg}
}
