package rpc

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/flumerpc/avrorpc"
	"github.com/sluicehq/sluice/internal/flumerpc/calls"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// avroDialer connects to avro sources.
type avroDialer struct {
	rpcSettings
	level int  // of the compression; -1: none
	outer bool // TLS goes around the compression, as in Flume up to 1.9
}

func readAvroSettings(s topologies.Settings, env api.Env) (*avroDialer, error) {
	d := &avroDialer{level: -1}
	if avrorpc.Deflates(s.String("compression-type")) {
		d.level = s.Int("compression-level")
	}
	var err error
	d.rpcSettings, err = readRPCSettings(s, env)
	return d, err
}

// NewAvro makes an avro sink.
func NewAvro(s topologies.Settings, env api.Env) (api.Sink, error) {
	d, err := readAvroSettings(s, env)
	return newRPCSink(d.rpcSettings, env, d.dial), err
}

// dial connects. With compression and TLS there are two orders, by the version of the
// other side: when one fails the other is tried.
func (d *avroDialer) dial(ctx context.Context) (peer, error) {
	orders := 1
	if d.tls != nil && d.level >= 0 {
		orders = 2
	}
	var first error
	for range orders {
		conn, err := dialTCP(ctx, d.address, d.connect/time.Duration(orders), d.wrap)
		if err == nil {
			return &avroPeer{Client: avrorpc.NewClient(conn)}, nil
		}
		first = cmp.Or(first, err)
		d.outer = orders == 2 && !d.outer
	}
	return nil, first
}

func (d *avroDialer) wrap(ctx context.Context, conn net.Conn) (_ net.Conn, err error) {
	if d.level >= 0 && !d.outer {
		if conn, err = avrorpc.Deflate(conn, d.level); err != nil {
			return nil, err
		}
	}
	if conn, err = secured(ctx, conn, d.tls); err != nil {
		return nil, err
	}
	if d.level >= 0 && d.outer {
		return avrorpc.Deflate(conn, d.level)
	}
	return conn, nil
}

// avroPeer is a client with the array of its next call.
type avroPeer struct {
	*avrorpc.Client
	events []byte
	count  int64
}

func (p *avroPeer) Add(s *record.Slab, i int) {
	p.events = s.AppendFlumeEvent(p.events, i)
	p.count++
}

func (p *avroPeer) Pending() int { return len(p.events) }

func (p *avroPeer) Send(deadline time.Time) error {
	status, err := p.Do(calls.AppendBatch, func(dst []byte) []byte {
		if p.count > 0 { // a block of no events would end the array itself
			dst = append(binary.AppendVarint(dst, p.count), p.events...)
		}
		return append(dst, 0)
	}, deadline)
	p.events, p.count = p.events[:0], 0
	if err == nil && status != avrorpc.OK {
		err = refused(status)
	}
	return err
}
