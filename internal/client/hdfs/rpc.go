package hdfs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"

	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

const (
	clientProtocol = "org.apache.hadoop.hdfs.protocol.ClientProtocol"

	// maxResponse is Hadoop's own limit, ipc.maximum.response.length.
	maxResponse = 128 << 20

	rpcSuccess = 0
	rpcFatal   = 2 // the server closes the connection
)

var errNotRPC = errors.New("the reply is not Hadoop RPC; hdfs:// needs the NameNode's RPC port, usually 8020 or 9000")

// call is one request. The NameNode's retry cache recognizes a repeated call by the
// client's id and the call's, also after a failover, and answers it without a second effect.
type call struct {
	id      int32
	retries int
	method  string
	request pb.Builder
}

func rpcHeader(clientID []byte, callID int32, retries int) pb.Builder {
	const protobufKind, finalPacket = 2, 0
	return pb.Builder{}.Uint(1, protobufKind).Uint(2, finalPacket).Sint(3, int64(callID)).Bytes(4, clientID).Sint(5, int64(retries))
}

// frame joins messages behind their total length.
func frame(messages ...pb.Builder) []byte {
	b := make([]byte, 4, 512)
	for _, m := range messages {
		b = m.Delimited(b)
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	return b
}

// exchange sends the call and reads its reply. reusable says that conn can take another.
func (c *call) exchange(conn net.Conn, clientID []byte) (reply pb.Message, reusable bool, err error) {
	method := pb.Builder{}.String(1, c.method).String(2, clientProtocol).Uint(3, 1)
	// A server that rejects the connection says why before it closes it.
	_, writeErr := conn.Write(frame(rpcHeader(clientID, c.id, c.retries), method, c.request))
	body, err := bounded.ReadFrame(conn, maxResponse)
	if err != nil {
		if writeErr != nil {
			err = writeErr
		} else if errors.As(err, new(bounded.RefusedError)) {
			err = errNotRPC
		}
		return reply, false, err
	}
	header, body, err := pb.ParseDelimited(body)
	if err != nil || !header.Has(2) {
		return reply, false, errNotRPC
	}
	status, matches := header.Uint(2), header.Uint(1) == uint64(c.id)
	if status == rpcFatal {
		return reply, false, newRemoteError(header.String(4), header.String(5))
	}
	if !matches {
		return reply, false, fmt.Errorf("got the reply to call %d, want %d", header.Uint(1), c.id)
	}
	if status != rpcSuccess {
		return reply, true, newRemoteError(header.String(4), header.String(5))
	}
	reply, _, err = pb.ParseDelimited(body)
	return reply, err == nil, err
}

// during runs I/O on conn. If ctx ends first, it closes conn and returns the cause.
func during(ctx context.Context, conn net.Conn, do func() error) error {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	err := do()
	if !stop() {
		return context.Cause(ctx)
	}
	return err
}

const (
	rpcVersion    = 9
	contextCallID = -3
)

// authError is a failure to authenticate, which a prompt retry would not cure.
type authError struct{ error }

func isAuthError(err error) bool { _, ok := errors.AsType[authError](err); return ok }

// dialNameNode returns a connection that is ready for calls.
func dialNameNode(ctx context.Context, cfg *Config, address string, clientID []byte) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	host, _, _ := net.SplitHostPort(address)
	var session hadoopsasl.Session
	var authErr error
	err = during(ctx, conn, func() error {
		if _, err := conn.Write([]byte{'h', 'r', 'p', 'c', rpcVersion, 0, cfg.Security.AuthProtocol()}); err != nil {
			return err
		}
		if session, authErr = cfg.Security.RPC(ctx, conn, host); authErr != nil {
			return authErr
		}
		_, err := session.Write(frame(rpcHeader(clientID, contextCallID, -1), pb.Builder{}.Message(2, userInfo(cfg, session)).String(3, clientProtocol)))
		return err
	})
	if err == nil {
		return session.Conn, nil
	}
	_ = conn.Close()
	if authErr != nil && !hadoopsasl.IsConnectionError(authErr) { // also after a timeout: the KDC may have used up the time
		return nil, authError{authErr}
	}
	return nil, err
}

// userInfo is a UserInformationProto: the effective user, and the real one if that is another.
func userInfo(cfg *Config, session hadoopsasl.Session) pb.Builder {
	user := cfg.User
	if session.Principal.Name != "" {
		user = session.Principal.String()
	}
	if cfg.ProxyUser == "" {
		return pb.Builder{}.String(1, user)
	}
	return pb.Builder{}.String(1, cfg.ProxyUser).String(2, user)
}
