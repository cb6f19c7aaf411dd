package rpc

import (
	"context"
	"net"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/topologies"
)

// readThriftSettings also says whether the compact protocol is spoken.
func readThriftSettings(s topologies.Settings, env api.Env) (r rpcSettings, compact bool, err error) {
	r, err = readRPCSettings(s, env)
	return r, !strings.EqualFold(s.String("protocol"), "binary"), err
}

// NewThrift makes a thrift sink.
func NewThrift(s topologies.Settings, env api.Env) (api.Sink, error) {
	login := thriftLogin(s)
	r, compact, err := readThriftSettings(s, env)
	return newRPCSink(r, env, func(ctx context.Context) (peer, error) {
		conn, err := dialTCP(ctx, r.address, r.connect, func(ctx context.Context, conn net.Conn) (net.Conn, error) {
			conn, err := secured(ctx, conn, r.tls)
			if err == nil && login != nil {
				err = login(ctx, conn, r.address)
			}
			return conn, err
		})
		if err != nil {
			return nil, err
		}
		return thriftPeer{thriftrpc.NewClient(conn, compact)}, nil
	}), err
}

type thriftPeer struct{ *thriftrpc.Client }

func (p thriftPeer) Send(deadline time.Time) error {
	status, err := p.Do(deadline)
	if err == nil && status != thriftrpc.OK {
		err = refused(status)
	}
	return err
}
