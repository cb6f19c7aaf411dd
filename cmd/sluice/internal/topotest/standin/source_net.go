package standin

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/task"
)

const loopback = "127.0.0.1"

// callTimeout bounds one call to a source, such as one of a paused node.
const callTimeout = 30 * time.Second

// freePort is a loopback port that no other run of sluice test takes, also while its node is down.
func (c *component) freePort() string {
	port, err := freeport.Port()
	c.ok(err)
	return strconv.Itoa(port)
}

// listen moves a source to a free port on loopback, and returns its address.
func (c *component) listen(hostProperty string) string {
	c.values[hostProperty], c.values["port"] = loopback, c.freePort()
	if c.values["type"] == c.Kind.Name {
		c.moved("port", "a loopback port")
	}
	return net.JoinHostPort(loopback, c.values["port"])
}

// link is a TCP connection that is made again after any error.
type link struct {
	address string
	opened  func(net.Conn) error // prepares a new connection
	conn    net.Conn
}

// use calls talk with a connection that is closed if ctx ends.
func (l *link) use(ctx context.Context, talk func(conn net.Conn, deadline time.Time) error) error {
	if l.conn == nil {
		conn, err := (&net.Dialer{Timeout: callTimeout}).DialContext(ctx, "tcp", l.address)
		if err != nil {
			return err
		}
		l.conn = conn
		if err := l.opened(conn); err != nil {
			return errors.Join(err, l.close())
		}
	}
	conn, deadline := l.conn, time.Now().Add(callTimeout)
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() }) // talk reports it
	err := conn.SetWriteDeadline(deadline)
	if err == nil {
		err = talk(conn, deadline)
	}
	if !stop() || err != nil {
		_ = l.close() // it is broken already
	}
	return err
}

func (l *link) close() error {
	conn := l.conn
	if l.conn = nil; conn == nil {
		return nil
	}
	if err := conn.Close(); !errors.Is(err, net.ErrClosed) {
		return err
	}
	return nil
}

// lineFormat turns an event into a message of a line protocol, without the newline.
type lineFormat struct {
	name    string
	headers []string // that it can carry
	text    func(Event) string
}

var plainLine = lineFormat{name: "this source", text: func(e Event) string { return e.Body }}

func (f lineFormat) check(e Event) error {
	if strings.Contains(e.Body, "\n") {
		return fmt.Errorf("%s reads lines, so a body cannot hold a newline; write one event for each line", f.name)
	}
	return onlyHeaders(e, f.name, f.headers...)
}

func onlyHeaders(e Event, who string, allowed ...string) error {
	for _, name := range slices.Sorted(maps.Keys(e.Headers)) {
		switch {
		case slices.Contains(allowed, name):
		case len(allowed) == 0:
			return fmt.Errorf("%s takes no headers; remove the header %q", who, name)
		default:
			return fmt.Errorf("%s cannot take the header %q; it takes: %s", who, name, strings.Join(allowed, ", "))
		}
	}
	return nil
}

// lineProducer writes lines to a TCP port, and reads netcat's answers if there are any.
type lineProducer struct {
	lineFormat
	link
	encode   func(string) []byte
	answered bool
	answers  *bufio.Reader
	gone     chan struct{} // closed when the source has closed a connection without answers
}

func newLineProducer(address string, format lineFormat, encode func(string) []byte, answered bool) *lineProducer {
	f := &lineProducer{lineFormat: format, encode: encode, answered: answered}
	f.link = link{address: address, opened: func(conn net.Conn) error {
		if f.answers = bufio.NewReader(conn); !answered {
			// As rsyslog does, notice a closed connection before writing to it.
			gone := make(chan struct{})
			f.gone = gone
			go func() {
				_, _ = io.Copy(io.Discard, conn)
				close(gone)
			}()
		}
		return nil
	}}
	return f
}

func (f *lineProducer) send(ctx context.Context, events []Event, outcomes []Outcome) error {
	if task.Closed(f.gone) {
		_ = f.close() // the source has closed it
	}
	return f.use(ctx, func(conn net.Conn, deadline time.Time) error {
		var text []byte
		ends := make([]int, len(events))
		for i, e := range events {
			text = append(text, f.encode(f.text(e)+"\n")...)
			ends[i] = len(text)
		}
		n, err := conn.Write(text)
		for i, start := 0, 0; i < len(ends) && start < n; i, start = i+1, ends[i] {
			if outcomes[i] = Unknown; !f.answered && ends[i] <= n {
				outcomes[i] = Sent
			}
		}
		if err != nil || !f.answered {
			return err
		}
		if err := conn.SetReadDeadline(deadline); err != nil {
			return err
		}
		return f.readAnswers(outcomes)
	})
}

func (f *lineProducer) readAnswers(outcomes []Outcome) (refusal error) {
	for i := range outcomes {
		line, err := f.answers.ReadString('\n')
		switch line = strings.Trim(line, "\x00\n"); { // UTF-16 pads with NUL
		case err != nil:
			return errors.Join(refusal, fmt.Errorf("no answer from the source: %w", err))
		case strings.ReplaceAll(line, "\x00", "") == "OK":
			outcomes[i] = Acknowledged
		default:
			outcomes[i], refusal = Refused, fmt.Errorf("the source answered %q", line)
		}
	}
	return refusal
}

// udpProducer sends a datagram for each event. Like a real sender it does not learn whether anybody listens.
type udpProducer struct {
	lineFormat
	conn net.PacketConn
	to   net.Addr
}

func (c *component) feedUDP(address string, format lineFormat) {
	to, err := net.ResolveUDPAddr("udp", address)
	if !c.ok(err) {
		return
	}
	if conn, err := net.ListenPacket("udp", loopback+":0"); c.ok(err) {
		c.feed(&udpProducer{format, conn, to}, 0, false, false)
	}
}

func (f *udpProducer) send(ctx context.Context, events []Event, outcomes []Outcome) error {
	for i, e := range events {
		if err := ctx.Err(); err != nil {
			return err
		}
		if _, err := f.conn.WriteTo([]byte(f.text(e)+"\n"), f.to); err != nil {
			return err
		}
		outcomes[i] = Sent
	}
	return nil
}

func (f *udpProducer) close() error { return f.conn.Close() }

func netcatSource(c *component) {
	answered := c.Settings.Bool("ack-every-event")
	c.feed(newLineProducer(c.listen("bind"), plainLine, c.encoder("encoding"), answered), batchMax, answered, false)
}

func netcatUDPSource(c *component) { c.feedUDP(c.listen("bind"), plainLine) }

// swapForNetcat stands in for a source that neither acknowledges nor reads again.
func swapForNetcat(c *component) {
	c.values["type"], c.values["ack-every-event"], c.values["max-line-length"] = "netcat", "false", "1048576"
	c.changed("type", "a netcat source that does not acknowledge")
	c.feed(newLineProducer(c.listen("bind"), plainLine, c.encoder("encoding"), false), batchMax, false, false)
}
