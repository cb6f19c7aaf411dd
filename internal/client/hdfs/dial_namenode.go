package hdfs

import (
	"context"
	"errors"
	"net"

	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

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
