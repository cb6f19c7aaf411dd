package transport

import (
	"bufio"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// Lines are direct replication connections, an opt-in: the bulk lane costs less CPU on
// plain TCP than over NATS. A node that has them listens beside its NATS server and says
// in its hellos where, with a secret that thus only nodes of the cluster know. Only such
// nodes dial, so a line needs the opt-in on both sides; without one the bulk lane uses
// NATS like the others. When a line begins or ends, frames may overtake each other.
//
// A caller gets 16 random bytes and answers with their code, made with the secret;
// the other side proves itself in the same way. Then come frames with their length
// (u32, little-endian) before them, in one direction only.

// lines are where others call this node.
type lines struct {
	t        *Transport
	listener net.Listener
	secret   []byte
	places   []string // HOST:PORT, of which one may lead here

	mu     sync.Mutex
	conns  map[net.Conn]struct{}
	closed bool
	tasks  sync.WaitGroup
}

const (
	lineMax    = 2 * time.Second  // until a caller is connected and known
	linePause  = 10 * time.Second // until it tries again
	lineStill  = 3 * time.Second  // a line on which nothing gets through is given up
	acceptWait = 100 * time.Millisecond
	nonceBytes = 16
	codeBytes  = sha256.Size
	secretSize = 16
	placesMax  = 4
	// writesMax is how many frames are written at once.
	writesMax = 16
)

// Values of NATS.Lines beside a port number.
const (
	NoLines  = "off" // everything travels over NATS, as with ""
	AnyLines = "any" // direct connections, on any free port
)

// openLines listens for others; nil where they are to use NATS.
func openLines(o *Options, t *Transport) (*lines, error) {
	port := o.Lines
	switch {
	case port == "" || port == NoLines:
		return nil, nil
	case o.Listen == "":
		t.log.Warn("--cluster-lines has no effect without --cluster: replication uses NATS")
		return nil, nil
	case o.Previous != nil: // peers would disagree on whether they use TLS
		t.log.Info("--cluster-lines is off while --cluster-previous is set: replication uses NATS")
		return nil, nil
	case port == AnyLines:
		port = "0"
	}
	host, _, err := net.SplitHostPort(o.Listen)
	if err != nil {
		return nil, fmt.Errorf("listen: %w", err)
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(host, port))
	if err != nil {
		return nil, err
	}
	l := &lines{t: t, listener: listener, secret: make([]byte, secretSize), conns: map[net.Conn]struct{}{}}
	_, _ = rand.Read(l.secret)
	if l.places, err = places(listener.Addr().(*net.TCPAddr), o.Advertise); err != nil {
		t.log.Warn("no address to advertise for direct connections, so peers replicate to this node over NATS; set --cluster-advertise", "err", err)
	}
	l.tasks.Go(func() { task.Retry(t.done, t.crashed, l.accept) })
	return l, nil
}

// places are where others may reach a listener: at the host that they are told,
// else at its address, else at those of the machine. There are none after an error.
func places(at *net.TCPAddr, advertise string) (all []string, err error) {
	port := fmt.Sprint(at.Port)
	if host, _, err := net.SplitHostPort(advertise); err == nil && host != "" {
		return []string{net.JoinHostPort(host, port)}, nil
	}
	if !at.IP.IsUnspecified() {
		return []string{at.String()}, nil
	}
	addrs, err := addresses()
	if err != nil {
		return nil, fmt.Errorf("list network addresses: %w", err)
	}
	for _, a := range addrs {
		if ip, ok := a.(*net.IPNet); ok && ip.IP.IsGlobalUnicast() && len(all) < placesMax {
			all = append(all, net.JoinHostPort(ip.IP.String(), port))
		}
	}
	if len(all) == 0 {
		return nil, errors.New("this machine has no routable address")
	}
	return all, nil
}

// addresses are those of this machine.
var addresses = net.InterfaceAddrs

// invitation is what hellos say of the lines: the secret, and the places.
func (l *lines) invitation() string {
	if l == nil || len(l.places) == 0 {
		return ""
	}
	return hex.EncodeToString(l.secret) + " " + strings.Join(l.places, " ")
}

func (l *lines) accept() {
	for {
		conn, err := l.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // there may be no file descriptor left just now
			l.t.log.Warn("cannot accept a direct replication connection", "err", err)
			select {
			case <-time.After(acceptWait):
			case <-l.t.done:
			}
			continue
		}
		l.mu.Lock()
		if l.closed {
			l.mu.Unlock()
			conn.Close()
			return
		}
		l.conns[conn] = struct{}{}
		l.tasks.Go(task.Guard(l.t.crashed, func() { l.take(conn) }))
		l.mu.Unlock()
	}
}

// take takes the frames of one caller.
func (l *lines) take(conn net.Conn) {
	defer func() {
		conn.Close()
		l.mu.Lock()
		delete(l.conns, conn)
		l.mu.Unlock()
	}()
	_ = conn.SetDeadline(time.Now().Add(lineMax))
	secure := conn
	if l.t.o.TLS != nil {
		secure = tls.Server(conn, l.t.o.TLS.Clone())
	}
	if err := l.answer(secure); err != nil {
		l.t.refuse(WrongKey, 0, "address", conn.RemoteAddr(), "err", err)
		return
	}
	_ = conn.SetDeadline(time.Time{})
	r := bufio.NewReader(secure)
	for {
		var head [4]byte
		if _, err := io.ReadFull(r, head[:]); err != nil {
			return // the caller is gone, or calls anew
		}
		n := binary.LittleEndian.Uint32(head[:])
		if n < trailerBytes || n > frameMax+trailerBytes {
			l.t.refuse(Malformed, 0, "address", conn.RemoteAddr(), "bytes", n)
			return
		}
		frame := make([]byte, n)
		if _, err := io.ReadFull(r, frame); err != nil {
			return
		}
		l.t.arrive(Bulk, frame)
	}
}

// answer finds out whether a caller is of the cluster.
func (l *lines) answer(conn net.Conn) error {
	nonce := make([]byte, nonceBytes)
	_, _ = rand.Read(nonce)
	if _, err := conn.Write(nonce); err != nil {
		return err
	}
	got := make([]byte, codeBytes)
	if _, err := io.ReadFull(conn, got); err != nil {
		return err
	}
	if !hmac.Equal(got, code(l.secret, nonce, "caller")) {
		return errors.New("direct connection without the cluster's secret")
	}
	_, err := conn.Write(code(l.secret, nonce, "called"))
	return err
}

func code(secret, nonce []byte, who string) []byte {
	h := hmac.New(sha256.New, secret)
	h.Write(nonce)
	h.Write([]byte(who))
	return h.Sum(nil)
}

func (l *lines) close() {
	if l == nil {
		return
	}
	l.mu.Lock()
	l.closed = true
	l.listener.Close()
	for conn := range l.conns {
		conn.Close()
	}
	l.mu.Unlock()
	l.tasks.Wait()
}

// line is a connection to another node, for bulk.
type line struct {
	conn   net.Conn
	frames *queue[lineFrame]
}

// lineFrame is a frame in two pieces, so that nothing is copied.
type lineFrame struct{ payload, trailer []byte }

func (l *line) put(payload, trailer []byte) { l.frames.put(lineFrame{payload, trailer}) }

// call keeps a line to p as long as it is up.
func (t *Transport) call(p *peer, invitation string) {
	ctx, end := context.WithCancel(context.Background())
	defer end()
	t.tasks.Go(task.Guard(t.crashed, func() {
		defer end()
		select {
		case <-p.over:
		case <-t.done:
		case <-ctx.Done():
		}
	}))
	for told := false; ctx.Err() == nil; {
		pause, err := linePause, errors.New("the peer advertises no address")
		secret, places, ok := strings.Cut(invitation, " ")
		if key, badSecret := hex.DecodeString(secret); ok && badSecret == nil {
			for place := range strings.FieldsSeq(places) {
				var l *line
				if l, err = t.dialLine(ctx, place, key); err == nil {
					t.speak(p, l)
					pause = time.Second
				}
				if err == nil || ctx.Err() != nil {
					break
				}
			}
		}
		if err != nil && ctx.Err() == nil && !told {
			told = true
			t.log.Info("no direct connection to peer, replicating over NATS; check that its --cluster-lines port is reachable", "peer", p.node, "err", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func (t *Transport) dialLine(ctx context.Context, place string, secret []byte) (*line, error) {
	ctx, cancel := context.WithTimeout(ctx, lineMax)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", place)
	if err != nil {
		return nil, err
	}
	hangUp := context.AfterFunc(ctx, func() { conn.Close() })
	secure := conn
	if t.o.TLS != nil {
		secure = tls.Client(conn, anyName(t.o.TLS))
	}
	err = introduce(secure, secret)
	if !hangUp() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		conn.Close()
		return nil, fmt.Errorf("dial %s: %w", place, err)
	}
	return &line{secure, newQueue[lineFrame]()}, nil
}

// anyName is a configuration that takes every certificate of the authority, for
// whatever name it is: lines lead to addresses, and the secret tells whose they are.
func anyName(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.InsecureSkipVerify = true // VerifyConnection does all of it but the name
	c.VerifyConnection = func(s tls.ConnectionState) error {
		o := x509.VerifyOptions{Roots: c.RootCAs, Intermediates: x509.NewCertPool()}
		for _, cert := range s.PeerCertificates[1:] {
			o.Intermediates.AddCert(cert)
		}
		_, err := s.PeerCertificates[0].Verify(o)
		return err
	}
	return c
}

// introduce is answer, seen from the caller.
func introduce(conn net.Conn, secret []byte) error {
	nonce, got := make([]byte, nonceBytes), make([]byte, codeBytes)
	if _, err := io.ReadFull(conn, nonce); err != nil {
		return err
	}
	if _, err := conn.Write(code(secret, nonce, "caller")); err != nil {
		return err
	}
	if _, err := io.ReadFull(conn, got); err != nil {
		return err
	}
	if !hmac.Equal(got, code(secret, nonce, "called")) {
		return errors.New("the listener at this address is not the peer")
	}
	return nil
}

// speak sends what is for p by l, until one of them ends.
func (t *Transport) speak(p *peer, l *line) {
	ended := make(chan struct{})
	t.tasks.Go(task.Guard(t.crashed, func() { // a write may hang
		select {
		case <-p.over:
		case <-t.done:
		case <-ended:
		}
		p.line.CompareAndSwap(l, nil)
		l.frames.close()
		l.conn.Close()
	}))
	p.line.Store(l)
	defer close(ended)
	heads := make([]byte, 0, 4*writesMax)
	buffers := make(net.Buffers, 0, 3*writesMax)
	for frames := range l.frames.all() {
		for len(frames) > 0 {
			some := frames[:min(len(frames), writesMax)]
			frames = frames[len(some):]
			heads, buffers = heads[:0], buffers[:0]
			for _, f := range some {
				heads = binary.LittleEndian.AppendUint32(heads, uint32(len(f.payload)+len(f.trailer)))
				buffers = append(buffers, heads[len(heads)-4:], f.payload, f.trailer)
			}
			all := buffers
			if _, err := all.WriteTo(l.conn); err != nil {
				if p.up.Load() {
					t.log.Info("direct replication connection lost; resending over NATS", "peer", p.node, "err", err)
				}
				return
			}
			for _, f := range some {
				record.PutBuffer(f.payload)
			}
		}
	}
}
