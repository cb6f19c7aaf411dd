package transport

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// firstAttemptMax is how long Start waits to learn whether the settings are rejected.
	firstAttemptMax = 2 * time.Second
	redialMax       = time.Second      // the backoff doubles from reconnectWait up to this
	outageLogEvery  = 30 * time.Second // while the server stays unreachable
	writeMax        = 10 * time.Second // a server that reads nothing for so long is left
	reasonMax       = 200              // characters of an error, which may quote the server
)

var errConnecting = errors.New("no answer yet")

// external is the carrier over NATS servers that somebody else runs. It outlasts every
// outage: the client library reconnects a link that was once up, and run replaces a link
// that never came up or that the library closed for good.
type external struct {
	o      Options
	t      *Transport
	arrive arrival
	login  []nats.Option

	link    atomic.Pointer[link]  // nil while there is none
	failure atomic.Pointer[error] // why there is none
	stop    context.CancelFunc
	stopped chan struct{}
}

// dial starts connecting to o.URL. It fails only if the first attempt shows that the
// settings are wrong, which waiting does not fix.
func dial(o Options, t *Transport, arrive arrival) (carrier, error) {
	login, err := loginOptions(o.NATS)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	e := &external{o: o, t: t, arrive: arrive, login: login, stop: stop, stopped: make(chan struct{})}
	e.failure.Store(&errConnecting)
	first := make(chan error, 1)
	task.Go(t.crashed, func() {
		defer close(e.stopped)
		tell := first
		task.Retry(ctx.Done(), t.crashed, func() {
			defer func() { tell = nil }()
			e.run(ctx, tell)
		})
	})
	select {
	case err = <-first:
	case <-time.After(firstAttemptMax):
	}
	if err != nil {
		e.close()
		return nil, fmt.Errorf("connect to %s: %w", redacted(o.URL), err)
	}
	return e, nil
}

func loginOptions(o NATS) (login []nats.Option, err error) {
	if o.NKey != "" {
		option, err := nats.NkeyOptionFromSeed(o.NKey)
		if err != nil {
			return nil, fmt.Errorf("read the nkey of %s: %w", o.NKey, err)
		}
		login = append(login, option)
	}
	if o.Credentials != "" {
		login = append(login, nats.UserCredentials(o.Credentials))
	}
	if o.TLS != nil {
		login = append(login, nats.Secure(o.TLS.Clone()))
	}
	return login, nil
}

// run keeps a link until ctx ends. first gets the outcome of the first attempt: an error
// only if the settings are wrong.
func (e *external) run(ctx context.Context, first chan<- error) {
	var logged time.Time
	for delay := reconnectWait; ; delay = min(2*delay, redialMax) {
		l := newLink()
		abort := context.AfterFunc(ctx, l.dialer.abort)
		err := l.connect(e.o, e.t, e.arrive, e.o.URL, func(lane Lane) []nats.Option { return append(l.options(e.t, lane), e.login...) })
		abort()
		if errors.Is(err, nats.ErrAuthorization) {
			e.t.refuse(WrongKey, 0, "err", err)
		}
		switch {
		case err == nil:
			e.link.Store(l)
		case first != nil && (!l.dialer.used.Load() || misconfigured(err)):
			l.close()
			first <- err
			return
		default:
			e.failure.Store(&err)
		}
		if first != nil {
			close(first)
			first = nil
		}
		if err == nil {
			if !logged.IsZero() {
				e.t.log.Info("connected to the NATS server", "url", redacted(e.o.URL))
			}
			e.hold(ctx, l)
			delay, logged = reconnectWait, time.Time{}
		}
		l.close()
		if ctx.Err() == nil && time.Since(logged) >= outageLogEvery {
			logged = time.Now()
			e.logOutage()
		}
		if !backoff.Sleep(ctx, delay) {
			return
		}
	}
}

// hold returns when ctx ends or the client library has closed l for good.
func (e *external) hold(ctx context.Context, l *link) {
	remind := time.NewTicker(outageLogEvery)
	defer remind.Stop()
	for {
		select {
		case <-remind.C:
			e.logOutage()
		case err := <-l.closed:
			e.failure.Store(&err)
			e.link.Store(nil)
			return
		case <-ctx.Done():
			return
		}
	}
}

func (e *external) logOutage() {
	if err := e.outage(); err != nil {
		e.t.log.Warn("NATS server unreachable; retrying", "url", redacted(e.o.URL), "err", printable(err))
	}
}

// misconfigured reports whether err is caused by this node's URL, credentials or TLS settings.
func misconfigured(err error) bool {
	var certificate *tls.CertificateVerificationError
	var address *net.AddrError
	var file *fs.PathError
	var op *net.OpError
	alert := errors.As(err, &op) && op.Op == "remote error" // crypto/tls: the server rejected the handshake
	return alert || errors.As(err, &certificate) || errors.As(err, &address) || errors.As(err, &file) || slices.ContainsFunc([]error{
		nats.ErrAuthorization, nats.ErrAuthExpired, nats.ErrAuthRevoked, nats.ErrAccountAuthExpired,
		nats.ErrSecureConnRequired, nats.ErrSecureConnWanted, nats.ErrNkeysNotSupported,
	}, func(known error) bool { return errors.Is(err, known) })
}

// printable is the text of err, shortened and without control characters.
func printable(err error) string {
	quoted := strconv.Quote(fmt.Sprintf("%.*s", reasonMax, err))
	return quoted[1 : len(quoted)-1]
}

// outage is why the server cannot be used now, or nil.
func (e *external) outage() error {
	l := e.link.Load()
	if l == nil {
		return *e.failure.Load()
	}
	for lane := range l.down {
		if err := l.down[lane].Load(); err != nil {
			return *err
		}
	}
	return nil
}

// Unreachable returns why the external NATS server cannot be used now. It is nil if the
// node is connected, or uses no external server.
func (t *Transport) Unreachable() error {
	if e, ok := t.carrier.(*external); ok {
		if err := e.outage(); err != nil {
			return fmt.Errorf("cannot reach the NATS server at %s (%s); retrying", redacted(e.o.URL), printable(err))
		}
	}
	return nil
}

func (e *external) publish(lane Lane, to int32, data []byte) error {
	l := e.link.Load()
	if l == nil || l.down[lane].Load() != nil { // a reconnecting client holds its lock for seconds
		return nats.ErrDisconnected
	}
	return l.publish(lane, to, data)
}

func (e *external) frameMax() int {
	if l := e.link.Load(); l != nil {
		return l.max
	}
	return payloadLeast
}

func (e *external) copies() bool { return true }
func (e *external) addr() string { return "" }

func (e *external) close() {
	e.stop()
	<-e.stopped
}

// link is one set of connections, one for each lane.
type link struct {
	wired
	dialer *dialer
	down   [lanes]atomic.Pointer[error] // why a lane is reconnecting
	closed chan error                   // the library has closed a connection for good
}

func newLink() *link { return &link{dialer: newDialer(), closed: make(chan error, 1)} }

func (l *link) options(t *Transport, lane Lane) []nats.Option {
	return []nats.Option{
		nats.SetCustomDialer(&laneDialer{dialer: l.dialer}), nats.SkipHostLookup(), // the library's lookup cannot be cancelled
		nats.PingInterval(serverPing), nats.MaxPingsOutstanding(3), nats.FlusherTimeout(writeMax), nats.ReconnectOnFlusherError(),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			if err != nil && l.dialer.ctx.Err() == nil {
				l.down[lane].Store(&err)
				t.trouble(lane, err)
			}
		}),
		nats.ReconnectErrHandler(func(_ *nats.Conn, err error) { l.down[lane].Store(&err) }),
		nats.ReconnectHandler(func(c *nats.Conn) {
			l.down[lane].Store(nil)
			t.log.Info("reconnected to NATS", "lane", lane, "url", redacted(c.ConnectedUrl()))
		}),
		nats.ClosedHandler(func(c *nats.Conn) {
			err := c.LastError()
			if err == nil {
				err = nats.ErrConnectionClosed
			}
			select {
			case l.closed <- err:
			default:
			}
		}),
	}
}

// close flushes what it can, and closes the sockets if a server that hangs holds it up.
func (l *link) close() {
	timeout := time.AfterFunc(lanes*flushMax, l.dialer.abort)
	defer timeout.Stop()
	l.wired.close()
	l.dialer.abort()
}

const (
	dialMax = 2 * time.Second // name lookup and TCP handshake
	// infoLineMax bounds a server's first line, which the client library buffers whole.
	infoLineMax = 1 << 20
)

var errNoInfoLine = errors.New("not a NATS server: its first line exceeds 1 MiB")

// dialer opens the sockets to an external NATS server. The client library cannot
// interrupt a handshake, so abort closes the sockets under it.
type dialer struct {
	ctx   context.Context
	abort context.CancelFunc
	used  atomic.Bool // false after a failure means that the options or the URL are invalid
}

func newDialer() *dialer {
	ctx, abort := context.WithCancel(context.Background())
	return &dialer{ctx: ctx, abort: abort}
}

// laneDialer dials for one client, which has one socket at a time.
type laneDialer struct {
	*dialer
	last net.Conn
}

// Dial implements nats.CustomDialer.
func (d *laneDialer) Dial(network, address string) (net.Conn, error) {
	d.used.Store(true)
	if d.last != nil {
		_ = d.last.Close() // the library leaves it open if a reconnect's handshake failed
	}
	c, err := (&net.Dialer{Timeout: dialMax}).DialContext(d.ctx, network, address)
	if err != nil {
		return nil, err
	}
	d.last = &serverConn{Conn: c, release: context.AfterFunc(d.ctx, func() { _ = c.Close() })}
	return d.last, nil
}

type serverConn struct {
	net.Conn
	release  func() bool
	infoRead bool // a line feed has arrived
	read     int  // bytes before that
}

func (c *serverConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.infoRead {
		c.infoRead = bytes.IndexByte(b[:n], '\n') >= 0
		c.read += n
		if c.read > infoLineMax {
			return 0, errNoInfoLine
		}
	}
	return n, err
}

func (c *serverConn) Close() error {
	c.release()
	return c.Conn.Close()
}
