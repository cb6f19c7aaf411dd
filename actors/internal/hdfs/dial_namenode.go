package hdfs

import (
	"context"
	"net"

	"github.com/sluicehq/sluice/actors/internal/pb"
)

const (
	rpcVersion = 9
	authNone   = 0

	contextCallID = -3
)

// dialNameNode returns a connection that is ready for calls.
func dialNameNode(ctx context.Context, cfg *Config, address string, clientID []byte) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	user := pb.Builder{}.String(1, cfg.User)
	if cfg.ProxyUser != "" {
		user = pb.Builder{}.String(1, cfg.ProxyUser).String(2, cfg.User)
	}
	err = during(ctx, conn, func() error {
		if _, err := conn.Write([]byte{'h', 'r', 'p', 'c', rpcVersion, 0, authNone}); err != nil {
			return err
		}
		_, err := conn.Write(frame(rpcHeader(clientID, contextCallID, -1), pb.Builder{}.Message(2, user).String(3, clientProtocol)))
		return err
	})
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
