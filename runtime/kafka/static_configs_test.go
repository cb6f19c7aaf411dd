package kafka

import (
	"net"
	"syscall"
	"testing"
)

func TestSocketBuffersAreSizedAsConfigured(t *testing.T) {
	s, addr := start(t, Options{})
	socket := dial(t, addr).Conn.(*net.TCPConn)
	raw, err := socket.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	sizes := s.socket
	sizes.receive, sizes.send = 8<<10, 32<<10
	sizes.setBuffers(socket)
	for option, want := range map[int]int{syscall.SO_RCVBUF: sizes.receive, syscall.SO_SNDBUF: sizes.send} {
		if err := raw.Control(func(fd uintptr) {
			got, err := syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, option)
			if err != nil || got != want && got != 2*want { // Linux doubles it
				t.Errorf("option %d is %d, %v; want %d", option, got, err, want)
			}
		}); err != nil {
			t.Fatal(err)
		}
	}
}
