package kafka

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/kafka/internal/sendfile"
)

// conn is one client's connection. Its reader goroutine owns what stands before
// the lock; the rest is shared with whoever answers.
type conn struct {
	server     *Server
	authorizer *authorizer
	socket     net.Conn
	tls        *tlsStream // nil on a plaintext listener
	untrack    func()     // of certs.Server.Track; nil before a handshake
	in         *bufio.Reader
	client     client // of the requests to come
	step       int    // the largest frame so far: that much is believed at once
	// large is closed when the memory of the last large frame is free; nil: there was none.
	large    <-chan struct{}
	body     frameReader
	writable writableTopics
	retries  awaitedRetries
	// session is nil on a listener without SASL.
	session *session
	// zeroCopy and deepQueue are nil where records are copied to the socket.
	zeroCopy, deepQueue *sendfile.Socket

	gone chan struct{} // closed when the connection is given up
	// unsent is what the writer holds beside the answers' own memory.
	unsent membudget.Lease

	mu      sync.Mutex
	room    sync.Cond  // a request was answered, or the connection is given up
	queue   []*request // not yet answered on the socket, in order
	unread  int64      // bytes of encoded answers in queue
	memory  int64      // bytes charged for requests in queue
	writing bool       // a goroutine runs write
	closed  bool
	drain   bool         // no further request is read
	muted   time.Time    // until when nothing is read, see Quotas
	actors  clientActors // set by the reader, which may read it without the lock
}

func newConn(s *Server, socket net.Conn, host string) *conn {
	c := &conn{
		server: s, authorizer: s.authorizer, socket: socket, in: bufio.NewReaderSize(socket, inputSize), gone: make(chan struct{}),
		client: client{host: host, principal: "User:ANONYMOUS"},
	}
	c.room.L = &c.mu
	c.unsent = s.memory.fetch.Lease()
	limitUnsent(socket, s.memory.limit)
	if s.o.TLS != nil {
		c.startTLS(s.o.TLS)
	} else {
		c.zeroCopy, c.deepQueue = s.memory.sockets.Wrap(socket), s.memory.deepSockets.Wrap(socket)
	}
	return c
}

// read handles requests until the connection ends.
func (c *conn) read() {
	c.startSession()
	defer c.session.close()
	defer func() {
		if c.untrack != nil {
			c.untrack()
		}
	}()
	err := c.requests()
	if errors.Is(err, errDrained) {
		c.finish()
		return
	}
	c.fail(err)
}

var errDrained = errors.New("server is shutting down")

func (c *conn) requests() error {
	if c.tls != nil {
		if err := c.handshake(); err != nil {
			return err
		}
	}
	for {
		if err := c.awaitRoom(); err != nil {
			return err
		}
		var r *request
		var err error
		switch {
		case c.session.is(loginFailed):
			return errSessionOver
		case c.session.is(wantRawToken):
			err = c.rawToken()
		default:
			r, err = c.next()
		}
		switch {
		case err != nil && c.draining():
			return errDrained
		case err != nil:
			return err
		case r == nil:
		case !c.reserveResponse(r):
			r.silence()
		case r.api.waits:
			r.background(func() { c.server.serve(r) })
		default:
			c.handle(r)
			if r.key == joinGroupKey || r.key == syncGroupKey {
				// It is the group's state now. Members that wait for each other must
				// not hold the memory that the missing ones need.
				r.held.Release()
			}
		}
	}
}

// crashed owns the goroutines of a connection: a panic costs the connection, not the node.
func (c *conn) crashed(err error) {
	c.server.panics.Add(1)
	task.Logged(c.server.log, "Kafka connection", c.fail)(err)
}

// guard calls fn, a part of the handler of r. One that panics costs its
// connection, not the node.
func (c *conn) guard(r *request, fn func()) {
	defer func() {
		if p := recover(); p != nil {
			c.server.panics.Add(1)
			r.log().Error("request handler panicked; closing the connection", "panic", p, "stack", string(debug.Stack()))
			c.fail(fmt.Errorf("%s v%d: panic: %v", r.api.name, r.version, p))
			c.abandon(r)
		}
	}()
	fn()
}

func (c *conn) handle(r *request) {
	if c.server.throttler.bounded() == nil {
		c.guard(r, func() { c.server.serve(r) })
		return
	}
	began := time.Now()
	r.began = began
	c.guard(r, func() { c.server.serve(r) })
	r.worked.Store(int64(max(1, time.Since(began))))
}

// awaitRoom waits while the client has too much on its way: what it does not
// read, or what is not answered yet.
func (c *conn) awaitRoom() error {
	l := &c.server.limits
	c.mu.Lock()
	defer c.mu.Unlock()
	for !c.closed && !c.drain && (len(c.queue) >= l.InFlight || c.unread >= l.Unread || c.unread > connAllowance && c.server.memory.responsesShort()) {
		c.room.Wait()
	}
	switch {
	case c.closed:
		return net.ErrClosed
	case c.drain:
		return errDrained
	}
	return nil
}

// next reads one request and puts it into the queue.
func (c *conn) next() (*request, error) {
	s := c.server
	if c.in.Buffered() == 0 {
		c.deadline(period.IdleConnections.Of(s.limits.Idle))
		if _, err := c.in.Peek(1); err != nil {
			c.mu.Lock()
			period.IdleConnections.FiredIf(!c.drain && errors.Is(err, os.ErrDeadlineExceeded))
			c.mu.Unlock()
			return nil, err
		}
	}
	if err := c.rest(); err != nil {
		return nil, err
	}
	if c.in.Buffered() < lengthSize+prefixSize {
		c.deadline(s.limits.Frame)
	}
	if c.session.startBareGSSAPI() {
		return nil, nil
	}
	h, left, err := readPrefix(c.in)
	if err != nil {
		return nil, err
	}
	r, err := c.readRequest(h, left)
	if err != nil {
		s.countUnanswered(h, err)
	}
	return r, err
}

// readRequest reads the left bytes that follow h, and puts the request into the queue.
func (c *conn) readRequest(h header, left int) (*request, error) {
	s := c.server
	a, version, err := s.apis.find(h)
	if err != nil {
		return nil, err
	}
	s.statsOf(a).CountRequest(version)
	if !c.awaitOrder(a) {
		return nil, net.ErrClosed
	}
	if err := c.session.admit(a, left+prefixSize); err != nil {
		return nil, err
	}
	if left+prefixSize > s.socket.requestMax {
		return nil, badFrame("%s of %d bytes, socket.request.max.bytes is %d", a.name, left+prefixSize, s.socket.requestMax)
	}
	if left > a.maxBytes {
		return nil, badFrame("%s of %d bytes exceeds the limit of %d", a.name, left, a.maxBytes)
	}
	if a.pooled && left > largeFrame {
		c.awaitLarge()
	}
	r := &request{conn: c, api: a, key: h.key, version: version, correlation: h.correlation}
	s.memory.attach(r)
	c.session.attach(r)
	c.body = frameReader{s.limits.transferOf(left), r, int64(left)}
	if left > c.in.Buffered() {
		c.body.arm()
	}
	body, err := readBody(&c.body, left, c.step, a.pooled || a.copies, c.body.charge)
	c.body.request = nil
	if err == nil {
		c.step = max(c.step, min(left, stepBelieved))
		err = c.decode(r, h.version, body)
	}
	if err != nil {
		c.discharge(r)
		return nil, fmt.Errorf("%s v%d: %w", a.name, h.version, err)
	}
	r.came = time.Now()
	c.mu.Lock()
	c.queue = append(c.queue, r)
	c.memory += r.charged
	c.mu.Unlock()
	return r, nil
}

const (
	largeFrame = 2 << 20 // bytes
	largeWait  = 2 * time.Millisecond
)

// awaitLarge gives the last large frame a moment to be done with, so that the next is read
// into the same memory: two of them push each other out of the processor's cache. Where no
// sync is waited for only its last batch is still being written; where one is, the disk has
// work for longer than this takes.
func (c *conn) awaitLarge() {
	if c.large == nil {
		return
	}
	select {
	case <-c.large:
	case <-time.After(largeWait):
	}
}

// stepBelieved is up to where a connection that has sent a large frame is
// believed to send another one.
const stepBelieved = 16 << 20

func (c *conn) deadline(d time.Duration) {
	c.mu.Lock()
	if !c.drain {
		_ = c.socket.SetReadDeadline(time.Now().Add(d))
	}
	c.mu.Unlock()
}

// decode takes the rest of the header off frame and makes the body of r.
func (c *conn) decode(r *request, asked int16, frame []byte) error {
	body, err := c.header(r, asked, frame)
	switch {
	case err != nil:
	case r.version != asked: // ApiVersions of a version to come: its body is not known
	case r.api.pooled:
		r.frame, r.buffer = body, frame
		if len(frame) > largeFrame {
			r.freed = make(chan struct{})
			c.large = r.freed
		}
		return nil
	default:
		var size int64
		if size, err = decodedSize(body, r.api.schema, r.key, r.version, r.version >= r.api.flexibleFrom); err == nil {
			_, err = c.charge(r, size, size)
		}
		if err == nil {
			r.body = kmsg.RequestForKey(r.key)
			r.body.SetVersion(r.version)
			err = r.body.ReadFrom(body)
			normalize(r.body)
		}
	}
	if r.api.copies || r.api.pooled {
		record.PutBuffer(frame)
	}
	return err
}

// header takes what is left of the header off frame.
func (c *conn) header(r *request, asked int16, frame []byte) (body []byte, err error) {
	id, body, err := clientID(frame)
	if err != nil {
		return nil, err
	}
	if string(id) != c.client.id {
		c.client.id = string(id)
	}
	c.identify()
	r.client = c.client
	if id := r.client.inProcess; id != nil && id.Caller != "" {
		r.client.host = id.Host
	}
	if r.version != asked || r.version < r.api.flexibleFrom {
		return body, nil
	}
	r.flexible = r.key != apiVersionsKey // whose answer never has the new header
	return skipTags(body)
}

// charge takes n bytes of memory for r before they are used, or, if it has to
// wait, all of the rest that r will need. It returns what it took.
func (c *conn) charge(r *request, n, rest int64) (int64, error) {
	s := c.server
	c.mu.Lock()
	for !c.closed && !c.drain && len(c.queue) > 0 && c.memory+r.charged+n > s.limits.ConnectionMemory {
		c.room.Wait()
	}
	closed, allowed := c.closed, c.memory+r.charged+n <= connAllowance
	c.mu.Unlock()
	switch {
	case closed:
		return 0, net.ErrClosed
	case allowed, n < rest && r.held.Try(n):
	case r.held.Wait(rest, c.gone):
		n = rest
	default:
		return 0, net.ErrClosed
	}
	r.charged += n
	return n, nil
}

// discharge gives back the memory of r and of its answer.
func (c *conn) discharge(r *request) {
	r.held.Release()
	r.reserved.Release()
}

func (c *conn) draining() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.drain
}

// stopReading lets what has begun be answered, but nothing more begin.
func (c *conn) stopReading() {
	c.mu.Lock()
	c.drain = true
	_ = c.socket.SetReadDeadline(time.Unix(1, 0))
	c.room.Broadcast()
	actors := c.actors
	c.mu.Unlock()
	actors.drain()
}

// finish waits until everything is answered, then ends the connection.
func (c *conn) finish() {
	c.mu.Lock()
	for !c.closed && len(c.queue) > 0 {
		c.room.Wait()
	}
	c.mu.Unlock()
	c.fail(io.EOF)
}

// fail gives the connection up. Whoever still answers finds nobody.
func (c *conn) fail(err error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed = true
	actors := c.actors
	var left []*request
	if !c.writing { // else the writer drops them
		left = c.drop()
	}
	c.room.Broadcast()
	c.mu.Unlock()
	c.server.count(c, err)
	close(c.gone)
	c.tls.notifyClose()
	c.socket.Close()
	actors.stop()
	for _, r := range left {
		c.release(r)
	}
	c.server.forget(c)
}

// plain says whether err is one of the ways in which connections end.
func plain(err error) bool {
	return err == nil || errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, io.ErrClosedPipe) || errors.Is(err, errDrained) ||
		errors.Is(err, os.ErrDeadlineExceeded) || isReset(err)
}
