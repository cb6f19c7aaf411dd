package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// probeResult is what a client would find at another broker's listener.
type probeResult int

const (
	probeUnreachable probeResult = iota // no route, no such host, or no answer to the SYN
	probeRefused                        // the connection is refused, or closed without a byte
	probeMute                           // it is accepted, and nothing comes back
	probeAnswered
)

// probeTimeout bounds the connection, and then the answer.
const probeTimeout = time.Second

// probeListener sends what a client sends first, and waits for one byte. It needs no credentials.
func probeListener(address string, secure bool) probeResult {
	socket, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(context.Background(), "tcp", address)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return probeRefused
	case err != nil:
		return probeUnreachable
	}
	defer func() { _ = socket.Close() }()
	_ = socket.SetDeadline(time.Now().Add(probeTimeout))
	// A failed write shows in the read.
	if secure {
		// A version that is refused with a short alert. Key shares and certificates fill whole packets,
		// so on a path that drops those, a running broker would look frozen.
		host, _, _ := net.SplitHostPort(address)
		outdated := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS10}
		_ = tls.Client(writeOnly{socket}, outdated).HandshakeContext(context.Background())
	} else {
		format := kmsg.NewRequestFormatter(kmsg.FormatterClientID("sluice-probe"))
		_, _ = socket.Write(format.AppendRequest(nil, kmsg.NewPtrApiVersionsRequest(), 1))
	}
	switch n, err := socket.Read(make([]byte, 1)); {
	case n > 0:
		return probeAnswered
	case errors.Is(err, os.ErrDeadlineExceeded):
		return probeMute
	}
	return probeRefused
}

// writeOnly ends a TLS handshake after the ClientHello.
type writeOnly struct{ net.Conn }

func (writeOnly) Read([]byte) (int, error) { return 0, io.EOF }
