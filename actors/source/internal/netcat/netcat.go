// Package netcat is the netcat and netcatudp sources: a record for each line or datagram.
package netcat

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"time"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/internal/finish"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// netcatRead is how much is read from a connection at once.
	netcatRead = 64 << 10
	// netcatBatch bounds the lines that are stored together. It is the default
	// capacity of a memory channel.
	netcatBatch = 100
	// answerMax bounds how long a client may take to read its answers.
	answerMax = 30 * time.Second
)

// netcat makes a record of each line that comes in over TCP, and answers each
// with OK once it is stored.
type netcat struct {
	*netio.TCPServer
	lineMax int // characters, the newline included
	ack     bool
	charset *charsets.Charset
}

func New(s topologies.Settings, env api.Env) (api.Source, error) {
	n := &netcat{
		TCPServer: netio.NewTCPServer(s.String("bind"), s.Int("port"), nil, env),
		lineMax:   min(s.Int("max-line-length"), batching.LineMax),
		ack:       s.Bool("ack-every-event"),
	}
	n.Unacknowledged = !n.ack
	var err error
	if n.charset, err = charsets.Lookup(s.String("encoding")); err != nil {
		s.Fail("encoding", err.Error())
	}
	return n, s.Err()
}

func (n *netcat) Run(ctx context.Context, out api.Out) error {
	return n.Serve(ctx, func(ctx context.Context, conn net.Conn) {
		c := netcatConn{netcat: n, conn: conn, out: out}
		c.run(ctx)
	})
}

func (n *netcat) Settled(api.Checkpoint) {}

// netcatConn is one client.
type netcatConn struct {
	*netcat
	conn    net.Conn
	out     api.Out
	raw     []byte // bytes that are not decoded yet; unused for UTF-8
	text    []byte // UTF-8 without a newline yet
	charset *charsets.Charset
	lines   [][]byte // whole lines in text, of the batch being stored
	answer  []byte
}

func (c *netcatConn) run(ctx context.Context) {
	in := record.GetBuffer(netcatRead)[:netcatRead]
	defer record.PutBuffer(in)
	conn := netio.NewLineConn(c.conn)
	defer conn.Release()
	for {
		got, err := 0, conn.Reserve(ctx, len(c.text))
		if err == nil {
			got, err = conn.ReadBy(in, time.Time{})
		}
		searched := len(c.text)
		c.decode(in[:got])
		// A long line is not searched from its start after every read.
		due := len(c.text) >= c.lineMax || bytes.IndexByte(c.text[searched:], '\n') >= 0
		if due && !c.takeLines(ctx) {
			return
		}
		if err != nil {
			c.end(ctx, err)
			return
		}
	}
}

// end deals with what follows the last newline. A client that waits for answers may have died
// within that line and send it again, so only that of another client is stored.
func (c *netcatConn) end(ctx context.Context, readErr error) {
	switch {
	case len(c.text) == 0:
	case !c.ack && readErr == io.EOF:
		c.lines = append(c.lines[:0], c.text)
		c.store(ctx)
	case readErr == netio.ErrStalled:
		c.refuse(readErr.Error())
	default:
		c.refuse("the last line has no newline; end every line with one")
	}
	c.flush()
}

// refuse tells the client and the log of a line that is not stored.
func (c *netcatConn) refuse(why string) {
	c.Counters.Malformed.Add(1)
	c.Log.Warn("line refused; closing the connection", "peer", c.conn.RemoteAddr().String(), "why", why)
	c.answer = fmt.Appendf(c.answer, "FAILED: %s\n", why)
}

// decode appends in to text, as UTF-8.
func (c *netcatConn) decode(in []byte) {
	if c.netcat.charset.UTF8() {
		c.text = append(c.text, in...)
		return
	}
	c.raw = append(c.raw, in...)
	if c.charset == nil {
		known, mark := c.netcat.charset.Sniff(c.raw)
		if known == nil {
			return
		}
		c.charset, c.raw = known, c.raw[mark:]
	}
	whole := c.charset.Whole(c.raw)
	c.text = c.charset.Decode(c.text, c.raw[:whole])
	c.raw = append(c.raw[:0], c.raw[whole:]...)
}

// takeLines stores the whole lines of text and answers them. It is false when
// the connection has to be closed.
func (c *netcatConn) takeLines(ctx context.Context) bool {
	rest := c.text
	ok := true
	for ok {
		c.lines = c.lines[:0]
		tooLong := false
		for len(c.lines) < netcatBatch && !tooLong {
			end := bytes.IndexByte(rest, '\n')
			if tooLong = c.tooLong(rest, end); tooLong || end < 0 {
				break
			}
			c.lines = append(c.lines, rest[:end])
			rest = rest[end+1:]
		}
		if len(c.lines) == 0 && !tooLong {
			break
		}
		c.store(ctx)
		if tooLong {
			c.refuse(fmt.Sprintf("line exceeds the maximum length (%d chars, including newline); see max-line-length", c.lineMax))
		}
		answered, ended := c.flush(), ctx.Err() != nil
		ok = !tooLong && (answered && !ended || !c.ack && (ended || finish.Begun(ctx))) // without acks, nobody resends the rest
	}
	if cap(c.text) > 4*netcatRead && len(rest) < len(c.text) {
		c.text = nil // one long line does not stay
		clear(c.lines[:cap(c.lines)])
	}
	c.text = append(c.text[:0], rest...)
	return ok
}

// tooLong says whether the line that begins text, up to end or not ended yet
// (-1), leaves no room for its newline within lineMax characters or LineMax bytes.
func (c *netcatConn) tooLong(text []byte, end int) bool {
	if end < 0 {
		end = len(text)
	}
	if end < c.lineMax {
		return false
	}
	return end >= batching.LineMax || utf8.RuneCount(text[:end]) >= c.lineMax
}

// store hands the lines over together. Where that fails it tries them one by
// one, so that a batch which is larger than the channel does not fail for ever;
// after the first that is refused the rest is refused, too.
func (c *netcatConn) store(ctx context.Context) {
	if len(c.lines) == 0 {
		return
	}
	err := c.storeLines(ctx, c.lines)
	if err == nil || len(c.lines) == 1 {
		c.answerLines(ctx, len(c.lines), err)
		return
	}
	for i, line := range c.lines {
		if err = c.storeLines(ctx, [][]byte{line}); err != nil {
			c.answerLines(ctx, len(c.lines)-i, err)
			return
		}
		c.answerLines(ctx, 1, nil)
	}
}

func (c *netcatConn) storeLines(ctx context.Context, lines [][]byte) error {
	size := 0
	for _, line := range lines {
		size += len(line)
	}
	batch := record.NewSlab(size)
	batch.SetTime(time.Now().UnixMilli())
	for _, line := range lines {
		batch.Append(line)
	}
	return c.out.Store(ctx, batch)
}

func (c *netcatConn) answerLines(ctx context.Context, n int, err error) {
	if err != nil && !c.ack && (ctx.Err() != nil || finish.Begun(ctx)) { // the connection is closed, and silence means success
		c.Counters.Lost.Add(int64(n))
	}
	for range n {
		if err != nil {
			c.answer = fmt.Appendf(c.answer, "FAILED: %s\n", oneLine(err))
		} else if c.ack {
			c.answer = append(c.answer, "OK\n"...)
		}
	}
}

// oneLine is err without line breaks.
func oneLine(err error) string {
	text := []byte(err.Error())
	for i, b := range text {
		if b == '\n' || b == '\r' {
			text[i] = ' '
		}
	}
	return string(text)
}

// flush writes the answers. It is false when the client does not take them.
func (c *netcatConn) flush() bool {
	if len(c.answer) == 0 {
		return true
	}
	_ = c.conn.SetWriteDeadline(time.Now().Add(answerMax)) // a closed connection fails the write
	_, err := c.conn.Write(c.answer)
	c.answer = c.answer[:0]
	return err == nil
}
