package stall

import "golang.org/x/sys/unix"

// readCounts approximates acknowledged bytes by sent bytes, which are at most a TCP window ahead.
func readCounts(fd int) counts {
	info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return counts{}
	}
	return counts{acked: info.Txbytes - info.Txretransmitbytes, received: info.Rxbytes, backlog: info.Snd_sbbytes > info.Maxseg}
}
