package rpc

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/flumerpc/avrorpc"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// avroSource takes the events that other agents send by Avro RPC.
type avroSource struct {
	*rpcServer
	deflate bool
	filter  ipFilter
	rpc     avrorpc.Server
}

func NewAvro(s topologies.Settings, env api.Env) (api.Source, error) {
	config, err := tlsprops.Server(s)
	if err != nil {
		return nil, err
	}
	a := &avroSource{rpcServer: newRPCServer(netio.NewTCPServer(s.String("bind"), s.Int("port"), config, env)), deflate: avrorpc.Deflates(s.String("compression-type"))}
	a.Layered = true
	if s.Bool("ipFilter") {
		if a.filter, err = parseIPFilter(s.String("ipFilterRules")); err != nil {
			s.Fail("ipFilterRules", err.Error())
		}
	}
	return a, s.Err()
}

func (a *avroSource) Run(ctx context.Context, out api.Out) error {
	return a.Serve(ctx, func(ctx context.Context, conn net.Conn) {
		peer := conn.RemoteAddr()
		if !a.filter.allows(ctx, peer) {
			a.Log.Warn("a client was refused by ipFilterRules", "peer", peer.String())
			return
		}
		conn, err := a.unwrap(ctx, conn)
		if err == nil {
			err = a.take(ctx, conn, out)
		}
		a.left(ctx, peer, err)
	})
}

// unwrap is what lies below compression and TLS. Flume up to 1.9 compresses within
// TLS, later versions without: the first byte tells.
func (a *avroSource) unwrap(ctx context.Context, conn net.Conn) (net.Conn, error) {
	switch {
	case a.TLS == nil && a.deflate:
		return avrorpc.Inflate(conn), nil
	case a.TLS == nil:
		return conn, nil
	case !a.deflate:
		return netio.ShakeHands(ctx, conn, a.TLS)
	}
	peeked := &peekedConn{Conn: conn, in: bufio.NewReader(conn)}
	first, err := peeked.in.Peek(1)
	if err != nil {
		return nil, err
	}
	if first[0] != 0x16 { // it begins no TLS
		return netio.ShakeHands(ctx, avrorpc.Inflate(peeked), a.TLS)
	}
	secure, err := netio.ShakeHands(ctx, peeked, a.TLS)
	return avrorpc.Inflate(secure), err
}

// peekedConn is a connection of which something has been read.
type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func (p *peekedConn) Read(b []byte) (int, error) { return p.in.Read(b) }

// take serves a client until it goes.
func (a *avroSource) take(ctx context.Context, conn net.Conn, out api.Out) error {
	session := a.rpc.NewSession(conn, bufio.NewReader(conn))
	for {
		head, err := session.Wait()
		if err != nil {
			return err
		}
		if err := a.call(ctx, session, head, out); err != nil {
			return err
		}
	}
}

// call takes one call. After an error the connection is of no use.
func (a *avroSource) call(ctx context.Context, session *avrorpc.Session, head avrorpc.Head, out api.Out) error {
	batch := &netio.Charged{Slab: record.NewSlab(4 << 10), Budget: &a.memory}
	defer batch.Settle()
	name, args, err := session.Read(head, batch, rpcMessageMax)
	if err == nil && name != "" {
		err = a.events(batch.Slab, name, args)
	}
	if err == nil && name != "" {
		status := avrorpc.Failed
		if a.store(ctx, out, batch.Slab, name == calls.Append) {
			status = avrorpc.OK
		}
		return session.Answer(status)
	}
	batch.Release()
	if err == nil {
		return nil // the session has answered
	}
	a.unread(!errors.Is(err, calls.ErrNoMemory))
	if name == "" {
		return err
	}
	return errors.Join(err, session.Refuse(err.Error()))
}

// events makes records of the arguments of a call.
func (a *avroSource) events(batch *record.Slab, name string, args int) error {
	var end int
	var err error
	switch name {
	case calls.Append:
		end, err = batch.MarkFlumeEvent(args)
	case calls.AppendBatch:
		end, err = batch.MarkFlumeEvents(args)
	default:
		return fmt.Errorf("unknown method %.40q: Flume's avro source has append and appendBatch", name)
	}
	if err == nil && end != len(batch.Buffer()) {
		err = errors.New("unexpected data after the events")
	}
	return err
}
