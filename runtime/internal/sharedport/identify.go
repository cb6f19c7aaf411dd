package sharedport

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"syscall"

	"github.com/sluicehq/sluice/internal/kafka/alpn"
)

// caller is who has opened a connection. It only chooses the protocol: each authenticates by itself.
type caller int

const (
	node caller = iota
	plainClient
	secureClient
)

const (
	tlsHandshake = 22 // the type of a TLS record
	// helloMax bounds a ClientHello, in bytes.
	helloMax = 32 << 10
)

var errHelloSeen = errors.New("the ClientHello has been read")

// identify reads the start of a connection. A Kafka request begins with its length, whose first
// byte is 0 below 16 MiB; NATS's protocol is text.
func identify(conn *peeker) (caller, error) {
	var first [1]byte
	if _, err := conn.Read(first[:]); err != nil {
		return node, err
	}
	switch first[0] {
	case 0:
		return plainClient, nil
	case tlsHandshake:
		conn.offset = 0
		return identifyHello(conn)
	}
	return node, nil
}

func identifyHello(conn net.Conn) (who caller, err error) {
	err = tls.Server(conn, &tls.Config{GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		who = senderOf(hello)
		return nil, errHelloSeen
	}}).Handshake()
	if errors.Is(err, errHelloSeen) {
		err = nil
	}
	return who, err
}

// senderOf decides before the handshake, as nodes and clients have different TLS settings.
func senderOf(hello *tls.ClientHelloInfo) caller {
	if slices.Contains(hello.SupportedProtos, alpn.Node) || isUnnamedNode(hello) {
		return node
	}
	return secureClient
}

// peeker reads the first helloMax bytes of a socket without consuming them, and drops writes.
type peeker struct {
	*net.TCPConn
	offset int
}

func (p *peeker) Write(b []byte) (int, error) { return len(b), nil }

func (p *peeker) Read(b []byte) (int, error) {
	if p.offset >= helloMax {
		return 0, io.ErrUnexpectedEOF
	}
	raw, err := p.SyscallConn()
	if err != nil {
		return 0, err
	}
	buffer := make([]byte, min(p.offset+len(b), helloMax))
	var n int
	var failed error
	err = raw.Read(func(fd uintptr) bool {
		n, _, failed = syscall.Recvfrom(int(fd), buffer, syscall.MSG_PEEK)
		if failed != nil {
			return !errors.Is(failed, syscall.EAGAIN)
		}
		return n == 0 || n > p.offset // otherwise wait for more
	})
	switch {
	case err != nil:
		return 0, err
	case failed != nil:
		return 0, failed
	case n == 0:
		return 0, io.EOF
	}
	n = copy(b, buffer[p.offset:n])
	p.offset += n
	return n, nil
}
