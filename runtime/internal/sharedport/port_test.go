package sharedport

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/sluicehq/sluice/internal/kafka/alpn"
)

type arrival struct {
	who  caller
	conn net.Conn
}

// connect dials a new port, which reports where it sends the connection.
func connect(t *testing.T) (net.Conn, <-chan arrival) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	arrivals := make(chan arrival, 1)
	t.Cleanup(Serve(l, Options{
		Node: func(conn net.Conn) { arrivals <- arrival{node, conn} },
		Client: func(_ context.Context, conn net.Conn, secure bool) {
			arrivals <- arrival{map[bool]caller{false: plainClient, true: secureClient}[secure], conn}
		},
		Log: slog.New(slog.DiscardHandler),
	}).Close)
	conn, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn, arrivals
}

type helloRecorder struct {
	net.Conn
	hello string
}

func (r *helloRecorder) Write(b []byte) (int, error) {
	r.hello += string(b)
	return 0, io.ErrClosedPipe
}

func goHello(protocols ...string) string {
	var r helloRecorder
	_ = tls.Client(&r, &tls.Config{ServerName: "n1", NextProtos: protocols}).Handshake() // it fails at its first write
	return r.hello
}

func TestEachCallerGetsItsProtocolWithAllItsBytes(t *testing.T) {
	// TLS 1.2 with one cipher suite and no extension.
	otherHello := "\x16\x03\x01\x00\x2d\x01\x00\x00\x29\x03\x03" + string(make([]byte, 32)) + "\x00\x00\x02\xc0\x2f\x01\x00"
	for name, c := range map[string]struct {
		first string
		want  caller
	}{
		"a route":                      {"CONNECT {}\r\n", node},
		"a Kafka request":              {"\x00\x00\x00\x0a\x00\x12", plainClient},
		"a node with TLS":              {goHello(alpn.Node), node},
		"a node of an earlier release": {goHello(), node},
		"a client in Go":               {goHello(alpn.Client), secureClient},
		"another client with TLS":      {otherHello, secureClient},
	} {
		conn, arrivals := connect(t)
		for i := range len(c.first) { // in as many segments as the kernel makes of them
			if _, err := io.WriteString(conn, c.first[i:i+1]); err != nil {
				t.Fatal(err)
			}
		}
		got, read := <-arrivals, make([]byte, len(c.first))
		if _, err := io.ReadFull(got.conn, read); err != nil || got.who != c.want || string(read) != c.first {
			t.Errorf("%s: taken for %d with %.20q and %v, want %d", name, got.who, read, err, c.want)
		}
		_ = got.conn.Close()
	}
}
