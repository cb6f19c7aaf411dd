package stall

import "golang.org/x/sys/unix"

// movedBySocket counts new bytes sent, which stop within one window of the last acknowledgement.
func movedBySocket(fd int) uint64 {
	info, err := unix.GetsockoptTCPConnectionInfo(fd, unix.IPPROTO_TCP, unix.TCP_CONNECTION_INFO)
	if err != nil {
		return 0
	}
	return info.Txbytes - info.Txretransmitbytes + info.Rxbytes
}
