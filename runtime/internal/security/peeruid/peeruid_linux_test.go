package peeruid

import (
	"io"
	"net"
	"net/netip"
	"os"
	"testing"

	"golang.org/x/sys/unix"
)

var finders = map[string]func(from, to netip.AddrPort) (socket, error){"sock_diag": askSockDiag, "proc": scanProc}

// connect returns both ends of a connection, and the user who owns the client's: another
// one if the test runs as root.
func connect(t *testing.T, host string) (client, server *net.TCPConn, uid uint32) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.ParseIP(host)})
	if err != nil {
		t.Skipf("no %s here: %v", host, err)
	}
	defer func() { _ = l.Close() }()
	if client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	if server, err = l.AcceptTCP(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = client.Close(), server.Close() })
	if control(client, func(fd int) error { return unix.Fchown(fd, 4242, -1) }) == nil {
		return client, server, 4242
	}
	return client, server, uint32(os.Geteuid())
}

func TestTheOwnerOfAnOpenSocketIsFoundAndAClosedOneHasNone(t *testing.T) {
	for name, find := range finders {
		for _, host := range []string{"127.0.0.1", "::1"} {
			t.Run(name+" "+host, func(t *testing.T) {
				client, server, want := connect(t, host)
				if _, err := find(addrPort(client.LocalAddr()), addrPort(client.RemoteAddr())); err != nil && name == "sock_diag" {
					t.Skipf("this kernel has no sock_diag for TCP: %v", err)
				}
				for _, step := range []func() error{func() error { return nil }, client.CloseWrite} {
					if err := step(); err != nil {
						t.Fatal(err)
					}
					if got, err := tcpOwner(server, find); err != nil || got != want {
						t.Errorf("got %d, %v; want %d", got, err, want)
					}
				}
				_ = client.Close()
				if got, err := tcpOwner(server, find); err == nil {
					t.Errorf("a closed socket belongs to %d", got)
				}
			})
		}
	}
}

func TestAResetConnectionIsNotTakenForItsSuccessor(t *testing.T) {
	client, server, _ := connect(t, "127.0.0.1")
	_ = client.SetLinger(0)
	_ = client.Close()
	_, _ = io.Copy(io.Discard, server)
	successor := func(_, _ netip.AddrPort) (socket, error) { return socket{unix.BPF_TCP_ESTABLISHED, 0, 1}, nil }
	if got, err := tcpOwner(server, successor); err == nil {
		t.Errorf("it belongs to %d", got)
	}
}

func TestAListenerOnTheClientsPortIsNotTheClient(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()
	for name, find := range finders {
		s, _ := find(addrPort(l.Addr()), netip.MustParseAddrPort("127.0.0.1:1"))
		if got, err := s.owner(); err == nil {
			t.Errorf("%s: it belongs to %d", name, got)
		}
	}
}
