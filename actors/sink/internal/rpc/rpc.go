// Package rpc has the avro and thrift sinks, which send events to a Flume agent.
package rpc

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/probe"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

const (
	rpcTimeoutMin     = time.Second      // the shortest that Flume takes
	rpcTimeoutDefault = 20 * time.Second // in the place of shorter ones
)

// rpcCallMax is how large a call may become before the rest of a batch goes into the
// next: sluice's own sources take 64 MiB.
const rpcCallMax = 16 << 20

// rpcSink sends events to a source of another agent. A batch counts when all of it is
// answered with OK; else the connection is given up and it comes again.
type rpcSink struct {
	rpcSettings
	env   api.Env
	dial  func(ctx context.Context) (peer, error)
	peer  peer // nil: not connected
	since time.Time
	early *earlyDial
	probe probe.Probe
}

func newRPCSink(settings rpcSettings, env api.Env, dial func(context.Context) (peer, error)) *rpcSink {
	r := &rpcSink{rpcSettings: settings, env: env, dial: dial, early: newEarlyDial(dial)}
	r.probe.Pending = "connecting to " + r.address
	r.probe.Check = func() error {
		if err := r.early.try(); err != nil {
			return fmt.Errorf("connect to %s: %w", r.address, err)
		}
		return nil
	}
	return r
}

// Problem is for ProblemReporter: until its first delivery the sink has to reach its peer.
func (r *rpcSink) Problem() *api.Problem {
	if r.early.over() {
		return nil
	}
	return r.probe.Problem()
}

// Abandon lets go of the connection.
func (r *rpcSink) Abandon() { _ = r.Close() }

// peer is a connection to such a source.
type peer interface {
	// Add puts record i of s into the next call, Pending is how many bytes that has.
	Add(s *record.Slab, i int)
	Pending() int
	// Send makes the call and waits until deadline for OK. The deadline moves while bytes do.
	Send(deadline time.Time) error
	Close() error
}

type rpcSettings struct {
	address          string
	tls              *tls.Config // nil: plain
	connect, request time.Duration
	reset            time.Duration // 0: never
}

func readRPCSettings(s topologies.Settings, env api.Env) (r rpcSettings, err error) {
	r = rpcSettings{
		address: net.JoinHostPort(strings.Trim(s.String("hostname"), " \t[]"), strconv.Itoa(s.Int("port"))),
		connect: rpcTimeout(s.Duration("connect-timeout")), request: rpcTimeout(s.Duration("request-timeout")), reset: s.Duration("reset-connection-interval"),
	}
	if r.tls, err = tlsprops.Client(s, s.String("hostname")); err != nil {
		return r, err
	}
	return r, s.Err()
}

func rpcTimeout(d time.Duration) time.Duration {
	if d < rpcTimeoutMin {
		return rpcTimeoutDefault
	}
	return d
}

// Deliver sends batch, as one call unless it is very large.
func (r *rpcSink) Deliver(ctx context.Context, batch *api.Batch) error {
	if ctx.Err() != nil { // a call on its way may count though nobody waits for the answer
		return context.Cause(ctx)
	}
	if r.peer != nil && r.reset > 0 && time.Since(r.since) >= r.reset {
		r.leave()
	}
	if r.peer == nil {
		var err error
		if r.peer = r.early.take(); r.peer == nil {
			r.peer, err = r.dial(ctx)
		}
		if err != nil {
			r.peer = nil
			r.env.Counters.ConnectionFailed.Add(1)
			return fmt.Errorf("connect to %s: %w", r.address, err)
		}
		r.since = time.Now()
		r.env.Counters.ConnectionCreated.Add(1)
	}
	peer := r.peer
	defer context.AfterFunc(ctx, func() { peer.Close() })()
	if err := r.send(batch); err != nil {
		r.leave()
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return fmt.Errorf("send %d events to %s: %w", batch.Len(), r.address, err)
	}
	return nil
}

func (r *rpcSink) send(batch *api.Batch) error {
	err := batch.Each(func(s *record.Slab, i int) error {
		if pending := r.peer.Pending(); pending > 0 && pending+len(s.Body(i)) > rpcCallMax {
			if err := r.peer.Send(time.Now().Add(r.request)); err != nil {
				return err
			}
		}
		r.peer.Add(s, i)
		return nil
	})
	if err == nil && r.peer.Pending() > 0 {
		err = r.peer.Send(time.Now().Add(r.request))
	}
	return err
}

// refused is the error for an answer that is not OK.
func refused(status fmt.Stringer) error {
	return fmt.Errorf("the remote source answered %s: its channel is full, or one of its components failed", status)
}

func (r *rpcSink) leave() {
	if r.peer != nil {
		r.peer.Close()
		r.peer = nil
		r.env.Counters.ConnectionClosed.Add(1)
	}
}

func (r *rpcSink) Close() error {
	if unused := r.early.take(); unused != nil {
		_ = unused.Close() // nothing was sent
	}
	r.leave()
	return nil
}

// dialTCP connects within a time, and adds what wrap puts around the connection.
func dialTCP(ctx context.Context, address string, within time.Duration, wrap func(context.Context, net.Conn) (net.Conn, error)) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	conn, err := stall.Dialer(0)(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	wrapped, err := wrap(ctx, conn)
	if err != nil {
		conn.Close()
		return nil, err
	}
	return wrapped, nil
}

// secured is conn within TLS, where there is a config.
func secured(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	if config == nil {
		return conn, nil
	}
	secure := tls.Client(conn, config)
	return secure, secure.HandshakeContext(ctx)
}
