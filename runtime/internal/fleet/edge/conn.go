package edge

import (
	"bufio"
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
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
)

const dialTimeout = 10 * time.Second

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
	subject  string
	tunnel   *tunnel.Tunnel
	welcome  fleet.Welcome
	slots    chan struct{} // for the calls of sinks
	closed   chan struct{}
	lastCall atomic.Uint32
	pending  sync.Map // call number to chan fleet.Frame
}

// dial connects. changed is called when the node has new orders, and accept for each admin request.
func dial(ctx context.Context, address string, login credentials, changed func(), accept func() net.Conn) (*conn, error) {
	c := &conn{closed: make(chan struct{}), slots: make(chan struct{}, fleet.MaxCalls)}
	c.tunnel = tunnel.New(tunnel.Options{
		Send:   func(_ int32, s tunnel.Segment) { _ = c.send(fleet.SegmentFrame(s)) }, // the tunnel resends
		Accept: func(int32, []byte) net.Conn { return accept() },
		Note:   func(int32, []byte) {},
	})
	socket, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer context.AfterFunc(ctx, task.Guard(task.Logged(nil, "fleet handshake"), func() { _ = socket.Close() }))()
	// The pin takes the place of the usual verification.
	pinned := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
		if fleet.Digest(s.PeerCertificates[0].Raw) != login.pin {
			return errOtherCluster
		}
		return nil
	}}
	// A live node greets at once, however long its queue for handshakes is.
	greeted := dialed{socket, bufio.NewReaderSize(socket, 1)}
	if err = socket.SetReadDeadline(time.Now().Add(dialTimeout)); err == nil {
		_, err = greeted.reader.Peek(1)
	}
	if err == nil {
		c.nats, err = nats.Connect("tls://"+address, nats.SetCustomDialer(greeted), nats.SkipHostLookup(), nats.Secure(pinned),
			nats.UserInfo(login.name, login.secret), nats.Token(login.token), nats.NoReconnect(), nats.Timeout(fleet.HandshakeTimeout), nats.FlusherTimeout(fleet.CallTimeout),
			nats.ErrorHandler(func(n *nats.Conn, _ *nats.Subscription, _ error) { n.Close() }),
			nats.ClosedHandler(func(*nats.Conn) { close(c.closed) }))
	}
	if err != nil {
		_ = socket.Close()
		if errors.Is(err, errOtherCluster) {
			return nil, errOtherCluster
		}
		return nil, fmt.Errorf("%w; is this the --fleet port of a node that has a quorum and has issued a token?", err)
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

// dialed gives NATS a socket that a context can close, and that was peeked at.
type dialed struct {
	net.Conn
	reader *bufio.Reader
}

func (d dialed) Dial(string, string) (net.Conn, error) { return d, nil }
func (d dialed) Read(p []byte) (int, error)            { return d.reader.Read(p) }

func (c *conn) close() {
	c.nats.Close()
	c.tunnel.Close()
}

func (c *conn) send(f fleet.Frame) error { return c.nats.Publish(c.subject, f.Encode()) }

func (c *conn) receive(payload []byte, changed func()) {
	defer task.Recover(task.Logged(nil, "fleet connection"))
	switch f, _ := fleet.DecodeFrame(payload); f.Op {
	case fleet.OpResult, fleet.OpError, fleet.OpBusy:
		if answer, ok := c.pending.LoadAndDelete(f.Call); ok {
			answer.(chan fleet.Frame) <- f
		}
	case fleet.OpChanged:
		changed()
	case fleet.OpPing:
		_ = c.send(f) // without it the node drops this connection
	case fleet.OpSegment:
		var s tunnel.Segment
		if s.UnmarshalBinary(f.Data) == nil {
			c.tunnel.Receive(s)
		}
	}
}

// call closes the connection if no answer comes: only a new one waits for what the node may still do.
func (c *conn) call(ctx context.Context, op fleet.Op, argument any, data []byte, result any) error {
	text, err := json.Marshal(argument)
	if err != nil {
		return err
	}
	number, answer := c.lastCall.Add(1), make(chan fleet.Frame, 1)
	c.pending.Store(number, answer)
	defer c.pending.Delete(number)
	if err := c.send(fleet.Frame{Op: op, Call: number, JSON: text, Data: data}); err != nil {
		return fmt.Errorf("%w: %w", errClosed, err)
	}
	select {
	case f := <-answer:
		if f.Op == fleet.OpResult {
			return json.Unmarshal(f.JSON, result)
		}
		if f.Op == fleet.OpBusy {
			return errBusy
		}
		failure := new(fleet.CallError)
		return cmp.Or(json.Unmarshal(f.JSON, failure), error(failure))
	case <-c.closed:
		return errClosed
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(fleet.CallTimeout):
		c.close()
		return fmt.Errorf("the cluster has not answered for %s", fleet.CallTimeout)
	}
}
