package netio

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	DatagramMax = 65536
	// A batch of datagrams ends when it has udpBatchBytes or LineBatchMax
	// records, or udpBatchTime after its first unless another batch still waits.
	udpBatchBytes = 192 << 10
	udpBatchTime  = 5 * time.Millisecond
	// udpWaiting is how many batches wait while the channels are full. What
	// comes beyond that is lost, and counted.
	udpWaiting = 8
	// udpKernelBuffer is what is asked of the kernel for datagrams not yet read.
	udpKernelBuffer = 8 << 20
)

// Datagrams reads a UDP port. A datagram counts whole, without its last newline. With Flume's
// defects only its first line does.
type Datagrams struct {
	Endpoint
	env     api.Env
	address string
	// Begin makes a batch, begun is told when its first datagram has come, and take makes
	// records of [start, end) of its buffer.
	Begin func(size int) *record.Slab
	Begun func()
	Take  func(ctx context.Context, start, end int, from netip.AddrPort)
}

func NewDatagrams(host string, port int, env api.Env) Datagrams {
	return Datagrams{Endpoint: NewEndpoint(), env: env, address: ListenAddress(host, port)}
}

func (u *Datagrams) Run(ctx context.Context, out api.Out) error {
	listening, err := new(net.ListenConfig).ListenPacket(ctx, "udp", u.address)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	conn := listening.(*net.UDPConn)
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	_ = conn.SetReadBuffer(udpKernelBuffer) // as much as the kernel allows
	u.Bind(conn.LocalAddr())
	u.env.Log.Info("listening", "address", conn.LocalAddr().String(), "protocol", "udp")

	waiting := make(chan *record.Slab, udpWaiting)
	var storing sync.WaitGroup
	storing.Go(func() {
		defer api.Recover(ctx)
		for slab := range waiting {
			batching.EmitOrDrop(finish.Context(ctx), out, slab, u.env.Compat, u.env.Counters)
		}
	})
	defer storing.Wait()
	defer close(waiting)
	return u.read(ctx, conn, waiting)
}

func (u *Datagrams) Settled(api.Checkpoint) {}

// read fills batches until ctx ends. It never waits for a channel: a datagram
// that nobody reads is lost without a trace.
func (u *Datagrams) read(ctx context.Context, conn *net.UDPConn, waiting chan<- *record.Slab) error {
	for ctx.Err() == nil {
		batch, err := u.fill(ctx, conn, waiting)
		n := batch.Len()
		if n == 0 {
			batch.Release()
		} else {
			select {
			case waiting <- batch:
			default:
				u.env.Counters.Lost.Add(int64(n))
				batch.Release()
			}
		}
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("read: %w", err)
		}
	}
	return nil
}

// fill reads one batch, for which it waits at first without end.
func (u *Datagrams) fill(ctx context.Context, conn *net.UDPConn, waiting chan<- *record.Slab) (*record.Slab, error) {
	b := u.Begin(udpBatchBytes + DatagramMax)
	_ = conn.SetReadDeadline(time.Time{}) // a closed socket fails the read
	for b.Len() < batching.LineBatchMax && len(b.Buffer()) < udpBatchBytes {
		n, from, err := conn.ReadFromUDPAddrPort(b.Tail(DatagramMax)[:DatagramMax])
		switch late := errors.Is(err, os.ErrDeadlineExceeded); {
		case late && len(waiting) > 0: // tiny batches would use up the queue within a moment
			_ = conn.SetReadDeadline(time.Now().Add(udpBatchTime))
			continue
		case late:
			return b, nil
		case err != nil:
			return b, err
		}
		if b.Len() == 0 {
			u.Begun()
			_ = conn.SetReadDeadline(time.Now().Add(udpBatchTime))
		}
		u.add(ctx, b, n, from)
	}
	return b, nil
}

func (u *Datagrams) add(ctx context.Context, b *record.Slab, n int, from netip.AddrPort) {
	start := len(b.Buffer())
	b.Advance(n)
	data := b.Buffer()[start:]
	if !u.env.Compat {
		u.Take(ctx, start, start+len(bytes.TrimSuffix(data, []byte("\n"))), from)
		return
	}
	data = bytes.TrimLeft(data, "\n")
	start = len(b.Buffer()) - len(data)
	line, rest, _ := bytes.Cut(data, []byte("\n"))
	if len(rest) > 0 {
		u.env.Counters.Truncated.Add(1)
	}
	u.Take(ctx, start, start+len(line), from)
}
