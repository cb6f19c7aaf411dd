// Package rpc is the avro and thrift sources: the server side of Flume's RPC.
package rpc

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// rpcMessageMax bounds one call, rpcMemoryMax all larger than rpcSmall that are
	// being read.
	rpcMessageMax = batching.LineMax + 1<<20 // the longest line of another agent fits, with headers
	rpcMemoryMax  = 256 << 20
	rpcSmall      = 256 << 10
)

// rpcServer takes events that others send as calls. A call is answered with OK once
// its events are stored, all of them, and with FAILED when the channels have no room:
// the client sends them again.
type rpcServer struct {
	*netio.TCPServer
	memory   netio.Budget // of the calls that are being read
	refusing atomic.Bool  // the last call was refused, and the log says why
}

func newRPCServer(tcp *netio.TCPServer) *rpcServer {
	r := &rpcServer{TCPServer: tcp}
	r.memory.Max, r.memory.Small = rpcMemoryMax, rpcSmall
	return r
}

func (r *rpcServer) Settled(api.Checkpoint) {}

// left notes why a client's connection has ended.
func (r *rpcServer) left(ctx context.Context, peer net.Addr, err error) {
	if ctx.Err() == nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed) {
		r.Log.Warn("closing client connection after an error", "peer", peer.String(), "err", err)
	}
}

// unread counts a call that could not be read.
func (r *rpcServer) unread(malformed bool) {
	r.Counters.EventReadFail.Add(1)
	if malformed {
		r.Counters.Malformed.Add(1)
	}
}

// store answers whether the events of a call are stored, and takes over batch. single
// says that the call was for one event.
func (r *rpcServer) store(ctx context.Context, out api.Out, batch *record.Slab, single bool) bool {
	events := batch.Len()
	if events == 0 {
		batch.Release()
		return true
	}
	if single {
		r.Counters.AppendReceived.Add(1)
		ctx = jvm.Single(ctx)
	}
	batch.SetTime(time.Now().UnixMilli())
	if err := out.Store(ctx, batch); err != nil {
		if !r.refusing.Swap(true) && ctx.Err() == nil {
			r.Log.Warn("cannot store events; answering FAILED so that clients retry", "events", events, "err", err)
		}
		return false
	}
	r.refusing.Store(false)
	if single {
		r.Counters.AppendAccepted.Add(1)
	}
	return true
}
