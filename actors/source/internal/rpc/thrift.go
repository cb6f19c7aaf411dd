package rpc

import (
	"bufio"
	"context"
	"errors"
	"net"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/internal/security/gssapi"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// thriftSource takes the events that clients send by Thrift.
type thriftSource struct {
	*rpcServer
	kerberos *gssapi.Login // nil: clients do not log in
}

func NewThrift(s topologies.Settings, env api.Env) (api.Source, error) {
	config, err := tlsprops.Server(s)
	if err != nil {
		return nil, err
	}
	return &thriftSource{newRPCServer(netio.NewTCPServer(s.String("bind"), s.Int("port"), config, env)), agentLogin(s)}, s.Err()
}

func (t *thriftSource) Run(ctx context.Context, out api.Out) error {
	authenticate, err := t.authenticator()
	if err != nil {
		return err
	}
	return t.Serve(ctx, func(ctx context.Context, conn net.Conn) {
		if err := authenticate(conn); err != nil {
			t.left(ctx, conn.RemoteAddr(), err)
			return
		}
		session := thriftrpc.NewSession(conn, bufio.NewReader(conn))
		for {
			if err := t.call(ctx, session, out); err != nil {
				t.left(ctx, conn.RemoteAddr(), err)
				return
			}
		}
	})
}

// call takes one call. After an error the connection is of no use.
func (t *thriftSource) call(ctx context.Context, session *thriftrpc.Session, out api.Out) error {
	batch := &netio.Charged{Slab: record.NewSlab(4 << 10), Budget: &t.memory}
	defer batch.Settle()
	name, err := session.Read(batch, rpcMessageMax)
	if err == nil {
		err = session.Events(batch.Slab)
	}
	if err == nil {
		status := thriftrpc.Failed
		if t.store(ctx, out, batch.Slab, name == calls.Append) {
			status = thriftrpc.OK
		}
		return session.Answer(status)
	}
	gone := name == "" && len(batch.Buffer()) == 0 && !errors.Is(err, calls.ErrTooLarge)
	batch.Release()
	if !gone {
		t.unread(!errors.Is(err, calls.ErrNoMemory))
	}
	if name == "" {
		return err
	}
	return errors.Join(err, session.Refuse(err.Error()))
}
