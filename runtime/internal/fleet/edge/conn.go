package edge

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/fleet/mux"
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
)

const (
	// progressEvery is how often a call that has no answer looks whether its link moves.
	progressEvery = time.Second
	// Reports take at most one part in reportShare of a link that is capped or full, unless
	// that leaves more than maxReportGap between them.
	reportShare  = 4
	maxReportGap = 10 * time.Second
)

var (
	errClosed       = errors.New("the connection to the cluster has ended")
	errBusy         = errors.New("the node is busy with the batches of other hosts")
	errOtherCluster = fleet.Refuse("the token belongs to another cluster than this address, or is revoked and the cluster has a new certificate; check --join and --token-file")
)

// credentials are a host's login, and the cluster that it may be shown to.
type credentials struct{ name, secret, token, pin string }

// conn is one connection to a node. It never reconnects: what was in flight must fail.
type conn struct {
	nats     *nats.Conn
	socket   dialed
	mux      *mux.Mux
	subject  string
	tunnel   *tunnel.Tunnel
	welcome  fleet.Welcome
	slots    task.Semaphore // for the calls of sinks
	closed   chan struct{}
	lastCall atomic.Uint32
	pending  sync.Map // call number to chan fleet.Frame
	// reportBytes is the size of the last report on the wire.
	reportBytes atomic.Int64
}

// dial logs in over socket, which it takes over. The host sends at most rate bytes a second, unless
// that is 0. changed is called when the node has new orders, and accept for each admin request.
func dial(ctx context.Context, socket dialed, address string, login credentials, rate int64, changed func(), accept func() net.Conn) (_ *conn, err error) {
	c := &conn{socket: socket, closed: make(chan struct{}), slots: make(task.Semaphore, fleet.MaxCalls)}
	c.mux = fleet.NewMux(c.publish, rate)
	c.tunnel = tunnel.New(tunnel.Options{
		Reliable: true,
		Send:     func(_ int32, s tunnel.Segment) { _, _ = c.send(fleet.SegmentFrame(s)) }, // fails once the connection has ended
		Accept:   func(int32, []byte) net.Conn { return accept() },
		Note:     func(int32, []byte) {},
	})
	defer closeOnDone(ctx, socket)()
	// The pin takes the place of the usual verification.
	pinned := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		if fleet.Digest(s.PeerCertificates[0].Raw) != login.pin {
			return errOtherCluster
		}
		return nil
	}}
	c.nats, err = nats.Connect("tls://"+address, nats.SetCustomDialer(socket), nats.SkipHostLookup(), nats.Secure(pinned),
		nats.UserInfo(login.name, login.secret), nats.Token(login.token), nats.NoReconnect(), nats.Timeout(fleet.HandshakeTimeout), nats.FlusherTimeout(fleet.CallTimeout),
		nats.ErrorHandler(func(n *nats.Conn, _ *nats.Subscription, _ error) { n.Close() }),
		nats.ClosedHandler(func(*nats.Conn) { close(c.closed) }))
	if err != nil {
		_ = socket.Close()
		if errors.Is(err, errOtherCluster) {
			return nil, errOtherCluster
		}
		return nil, notANode(err)
	}
	id, err := c.nats.GetClientID()
	if err == nil {
		var down string
		c.subject, down = fleet.Subjects(id)
		_, err = c.nats.Subscribe(down, func(m *nats.Msg) { c.receive(m.Data, changed) })
	}
	if err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *conn) close() {
	c.nats.Close()
	c.mux.Close()
	c.tunnel.Close()
}

// abort is close for a connection that does not work. It does not wait for the socket.
func (c *conn) abort() {
	c.socket.abort()
	c.close()
}

func (c *conn) publish(payload []byte) {
	if c.nats.Publish(c.subject, payload) != nil {
		c.socket.abort() // NATS then closes the connection
	}
}

func (c *conn) send(f fleet.Frame) (*mux.Transfer, error) { return c.mux.Send(f.Encode(), f.Urgent()) }

// reportGap is the least time between two reports that leaves most of the link to the batches.
func (c *conn) reportGap() time.Duration {
	rate := c.mux.Rate()
	if rate == 0 {
		return 0
	}
	return min(time.Duration(reportShare*c.reportBytes.Load())*time.Second/time.Duration(rate), maxReportGap)
}

func (c *conn) receive(payload []byte, changed func()) {
	defer task.Recover(task.Logged(nil, "fleet connection"))
	payload, _, err := fleet.Reassemble(c.mux, payload)
	if err != nil {
		c.abort()
		return
	}
	switch f, _ := fleet.DecodeFrame(payload); f.Op {
	case fleet.OpResult, fleet.OpError, fleet.OpBusy:
		if answer, ok := c.pending.LoadAndDelete(f.Call); ok {
			answer.(chan fleet.Frame) <- f
		}
	case fleet.OpChanged:
		changed()
	case fleet.OpPing:
		_, _ = c.send(f) // without it the node drops this connection
	case fleet.OpSegment:
		var s tunnel.Segment
		if s.UnmarshalBinary(f.Data) == nil {
			c.tunnel.Receive(s)
		}
	}
}

// call closes the connection if nothing moves and no answer comes: only a new one waits for what
// the node may still do. For that reason ctx ends an append only while the node cannot have it.
func (c *conn) call(ctx context.Context, op fleet.Op, argument any, data []byte, result any) error {
	text, err := json.Marshal(argument)
	if err != nil {
		return err
	}
	number, answer := c.lastCall.Add(1), make(chan fleet.Frame, 1)
	c.pending.Store(number, answer)
	defer c.pending.Delete(number)
	sent, err := c.send(fleet.Frame{Op: op, Call: number, JSON: text, Data: data})
	if err != nil {
		return fmt.Errorf("%w: %w", errClosed, err)
	}
	if op == fleet.OpReport {
		c.reportBytes.Store(int64(sent.Size()))
	}
	check := time.NewTicker(progressEvery)
	defer check.Stop()
	for done := ctx.Done(); ; {
		select {
		case f := <-answer:
			return decodeAnswer(f, result)
		case <-c.closed:
			return errClosed
		case <-done:
			if sent.Cancel() || op != fleet.OpAppend {
				return ctx.Err()
			}
			done = nil
		case <-check.C:
			if time.Since(sent.LastProgress()) >= fleet.CallTimeout {
				c.abort()
				return fmt.Errorf("the cluster has not answered for %s", fleet.CallTimeout)
			}
		}
	}
}

func decodeAnswer(f fleet.Frame, result any) error {
	switch f.Op {
	case fleet.OpResult:
		return json.Unmarshal(f.JSON, result)
	case fleet.OpBusy:
		return errBusy
	}
	failure := new(fleet.CallError)
	return cmp.Or(json.Unmarshal(f.JSON, failure), error(failure))
}
