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

	"github.com/sluicehq/sluice/runtime/transport"
)

const (
	// presumedDownMax is how long a peer counts as down on evidence that a network fault could also give.
	presumedDownMax = 5 * time.Minute
	// rejoinWait gives peers that return the time to reach this node, before its clients are sent to them.
	rejoinWait = 5 * time.Second
)

// absentPeer is a node that an isolated one does not reach.
type absentPeer struct {
	node      int32
	departure transport.Departure
	// hasListener is false for a node that is only a controller. Its probe is probeUnreachable.
	hasListener bool
	probe       probeResult
}

// down reports whether p is known not to serve, or can be presumed so.
func (p absentPeer) down(presume, wasFrozen bool) bool {
	switch p.probe {
	case probeRefused:
		// After a timeout, it may be a firewall that refuses, or an address that only clients can use.
		return p.departure != transport.TimedOut || wasFrozen
	case probeMute:
		return presume // frozen, or behind a proxy that cannot reach it from here
	case probeUnreachable:
		return presume && p.departure == transport.Exited // a container's address goes with it
	default:
		return false
	}
}

// redirectPolicy decides, for one period of isolation, whether clients may be served elsewhere.
// If that is unknown, they may: a client that stays with a node that is cut off never learns of new leaders.
type redirectPolicy struct {
	began  time.Time
	keptAt time.Time      // when there last was nowhere to go; zero: never
	frozen map[int32]bool // the nodes that were mute, and have not answered since
}

func newRedirectPolicy(now time.Time) *redirectPolicy {
	return &redirectPolicy{began: now, frozen: map[int32]bool{}}
}

// step reports whether clients are sent away. quorum is how many nodes elect a controller.
func (d *redirectPolicy) step(now time.Time, absent []absentPeer, quorum int) (redirect bool) {
	// Every node counts as a voter: the others may have replaced one since.
	running, listening := 0, false
	for _, p := range absent {
		d.frozen[p.node] = p.probe == probeMute || d.frozen[p.node] && p.probe != probeAnswered
		if !p.down(now.Sub(d.began) < presumedDownMax, d.frozen[p.node]) {
			running++
			listening = listening || p.hasListener
		}
	}
	if running < quorum || !listening {
		d.keptAt = now
		return false
	}
	return d.keptAt.IsZero() || now.Sub(d.keptAt) >= rejoinWait
}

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
