package kafka

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// turnAwayTimeout bounds a connection of TurnAway.
const turnAwayTimeout = 5 * time.Second

// turnAwayAPIs are the requests that a client of a controller sends before any other.
var turnAwayAPIs = []kmsg.ApiVersionsResponseApiKey{
	{ApiKey: saslHandshakeKey, MaxVersion: 1},
	{ApiKey: apiVersionsKey, MaxVersion: 5},
	{ApiKey: saslAuthenticateKey, MaxVersion: 2},
	{ApiKey: int16(kmsg.DescribeCluster), MaxVersion: 2},
}

// TurnAway tells a client of a controller why it is not served, and closes conn. The errors are
// ones that Java's admin client does not retry; after a mere disconnect it would for a minute.
// It needs no broker, and reads no request's body.
func TurnAway(conn net.Conn, why string) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(turnAwayTimeout)) // a closed socket fails at its first read
	in := bufio.NewReader(conn)
	for range maxLoginRequests {
		h, left, err := readPrefix(in)
		if err != nil || left > sizeSmall {
			return
		}
		resp := turnAwayResponse(h, why)
		if _, err := in.Discard(left); err != nil || resp == nil {
			return
		}
		frame := binary.BigEndian.AppendUint32(make([]byte, lengthSize), uint32(h.correlation))
		if resp.IsFlexible() && h.key != apiVersionsKey {
			frame = append(frame, 0) // the header's tagged fields
		}
		frame = resp.AppendTo(frame)
		binary.BigEndian.PutUint32(frame, uint32(len(frame)-lengthSize))
		if _, err := conn.Write(frame); err != nil {
			return
		}
	}
}

func turnAwayResponse(h header, why string) (resp kmsg.Response) {
	switch kmsg.Key(h.key) {
	case kmsg.ApiVersions:
		versions := kmsg.NewPtrApiVersionsResponse()
		versions.ApiKeys = turnAwayAPIs
		if h.version > versions.MaxVersion() {
			versions.ErrorCode, h.version = kerr.UnsupportedVersion.Code, 0
		}
		resp = versions
	case kmsg.SASLHandshake:
		resp = kmsg.NewPtrSASLHandshakeResponse() // it has no room for a reason
	case kmsg.SASLAuthenticate:
		resp = &kmsg.SASLAuthenticateResponse{ErrorCode: kerr.SaslAuthenticationFailed.Code, ErrorMessage: &why}
	case kmsg.DescribeCluster:
		resp = clusterRefusal(kerr.UnsupportedEndpointType, why)
	default:
		return nil
	}
	resp.SetVersion(h.version)
	return resp
}

// TurnAwayTLS ends a TLS handshake on a listener without TLS, with an alert that clients do not retry.
func TurnAwayTLS(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(turnAwayTimeout))
	const alertRecord, fatal, handshakeFailure = 21, 2, 40
	if _, err := conn.Write([]byte{alertRecord, 3, 3, 0, 2, fatal, handshakeFailure}); err == nil {
		_, _ = io.CopyN(io.Discard, conn, sizeSmall) // closing with unread bytes would reset the connection
	}
}
