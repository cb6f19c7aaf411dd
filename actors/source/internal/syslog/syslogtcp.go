package syslog

import (
	"bytes"
	"context"
	"errors"
	"net"
	"time"

	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/topologies"
)

const (
	// A connection is read in pieces that grow while it sends much, so that
	// thousands of quiet ones take little memory.
	syslogReadMin = 4 << 10
	syslogReadMax = 128 << 10
)

// syslogTCP makes a record of each line, or frame of RFC 6587, that comes in
// over TCP. While its channels are full it does not read. With Flume's defects
// it drops instead, knows no frames, and drops what is not ended by a newline.
type syslogTCP struct {
	*netio.TCPServer
	syslogOptions
}

func NewTCP(s topologies.Settings, env api.Env) (api.Source, error) {
	config, err := tlsprops.Server(s)
	if err != nil {
		return nil, err
	}
	t := &syslogTCP{TCPServer: netio.NewTCPServer(s.String("host"), s.Int("port"), config, env), syslogOptions: newSyslogOptions(s, env, false)}
	t.Unacknowledged = true
	t.nul = readNulRule(s)
	return t, s.Err()
}

func (t *syslogTCP) Run(ctx context.Context, out api.Out) error {
	return t.Serve(ctx, func(ctx context.Context, conn net.Conn) {
		c := newSyslogConn(&t.syslogOptions, t.Counters, out)
		c.sender = t.senderOf(ctx, conn.RemoteAddr())
		c.run(ctx, conn)
	})
}

func (t *syslogTCP) Settled(api.Checkpoint) {}

// syslogConn reads one connection.
type syslogConn struct {
	*syslogParser
	out     api.Out
	sender  sender
	framer  framer
	charset *charsets.Charset // of bodies that become UTF-8; nil: they stay as they are
	// portHeader says in which header the port goes; "": in none.
	portHeader string
	port       []byte
	partial    []byte
	split      bool      // the unfinished message is the rest of one that was too long
	nulDue     time.Time // until when framer waits for a NUL; zero: it does not
	batch      syslogBatch
	// What of batch has been read from the connection and is not in a record
	// yet lies in [from, end) of its buffer.
	from, end int
}

func newSyslogConn(o *syslogOptions, counters *api.Counters, out api.Out) *syslogConn {
	return &syslogConn{syslogParser: o.newParser(counters), out: out, framer: framer{nul: o.nul}}
}

func (c *syslogConn) run(ctx context.Context, conn net.Conn) {
	in := netio.NewLineConn(conn)
	defer in.Release()
	defer func() {
		if c.batch.slab != nil {
			c.batch.slab.Release()
		}
	}()
	size := syslogReadMin
	var readErr error
	for {
		if c.batch.slab == nil {
			c.startBatch(c.partial, size+size/4)
			if cap(c.partial) > 2*syslogReadMax {
				c.partial = nil // one long message does not stay
			}
		}
		c.take(readErr)
		if c.batch.slab.Len() > 0 {
			if !c.send(ctx) {
				return
			}
			continue // partial may hold whole messages
		}
		if endsConnection(readErr) {
			return
		}
		var n int
		n, readErr = c.read(ctx, in, size)
		switch {
		case n == size:
			size = min(2*size, syslogReadMax)
		case n < size/4:
			size = max(size/2, syslogReadMin)
		}
	}
}

func endsConnection(readErr error) bool {
	return readErr != nil && readErr != netio.ErrLate && readErr != netio.ErrStalled
}

// startBatch begins a batch with the bytes that are in no record yet, and room for more.
func (c *syslogConn) startBatch(pending []byte, room int) {
	c.batch = c.newBatch(len(pending) + room)
	c.from = c.batch.write(pending).start
}

// read adds at most size bytes to the batch, which has no records.
func (c *syslogConn) read(ctx context.Context, in *netio.LineConn, size int) (int, error) {
	old := c.batch.slab
	pending := old.Buffer()[c.from:]
	if err := in.Reserve(ctx, len(pending)); err != nil {
		return 0, err
	}
	// A slab that grew by itself would keep every buffer that it has outgrown.
	if old.Size()-len(old.Buffer()) < size {
		c.startBatch(pending, size+min(len(pending)/2, max(c.eventSize-len(pending), 0)))
		old.Release()
	}
	if patience := c.framer.patience(); patience > 0 && c.nulDue.IsZero() {
		c.nulDue = time.Now().Add(patience)
	}
	n, err := in.ReadBy(c.batch.slab.Tail(size)[:size], c.nulDue)
	c.batch.slab.Advance(n)
	c.begin(&c.batch)
	return n, err
}

// take makes records of the whole messages that have come, and of what is left if readErr says
// that it cannot wait. The buffer may move whenever a record is made.
func (c *syslogConn) take(readErr error) {
	ended := endsConnection(readErr)
	cut := readErr == netio.ErrStalled || errors.Is(readErr, net.ErrClosed)
	c.end = len(c.batch.slab.Buffer())
	for c.from < c.end && c.batch.slab.Len() < batching.LineBatchMax {
		b := c.batch.slab.Buffer()[c.from:c.end]
		if b[0] == '\n' || b[0] == 0 && c.nul != nulNever {
			c.advance(1, false)
			continue
		}
		if header, length, ok := octetFrame(b, c.eventSize); ok && !c.compat {
			if !c.takeFrame(header, length, ended || cut) {
				return
			}
			continue
		}
		limit := min(c.eventSize, batching.LineLimit(c.split))
		switch length := c.framer.next(b, readErr != nil || len(b) >= limit); {
		case length >= 0:
			c.addLine(&c.batch, c.from, c.from+len(bytes.TrimSuffix(b[:length], []byte("\n"))))
			c.advance(length+1, false)
		case len(b) >= limit:
			c.add(&c.batch, c.from, c.from+limit, true)
			c.advance(limit, true)
		case ended && c.compat:
			return
		case cut:
			c.add(&c.batch, c.from, c.end, true)
			c.advance(len(b), true)
		case ended:
			c.addLine(&c.batch, c.from, c.end)
			c.advance(len(b), false)
		default:
			return
		}
	}
}

// advance moves past n bytes. split says that their message goes on.
func (c *syslogConn) advance(n int, split bool) {
	c.from += n
	c.split = split
	c.nulDue = time.Time{}
	c.framer.reset()
}

// takeFrame makes a record of the frame at from; false when its end has not
// come, and may still.
func (c *syslogConn) takeFrame(header, length int, last bool) bool {
	start := c.from + header
	end := start + length
	if end > c.end {
		if last {
			c.add(&c.batch, start, c.end, true)
			c.advance(c.end-c.from, true)
		}
		return last
	}
	c.advance(header+length, false)
	if c.nul != nulNever && c.batch.slab.Buffer()[end-1] == 0 {
		end--
	}
	if c.batch.slab.Buffer()[end-1] == '\n' {
		end--
	}
	c.addLine(&c.batch, start, end)
	return true
}

// send hands the batch over and keeps what is not in a record. It is false when
// the source has to stop.
func (c *syslogConn) send(ctx context.Context) bool {
	slab := c.batch.slab
	c.partial = append(c.partial[:0], slab.Buffer()[c.from:c.end]...)
	c.sender.mark(slab)
	if c.portHeader != "" {
		slab.SetCommon(c.portHeader, c.port)
	}
	if c.charset != nil {
		for i := range slab.Len() {
			slab.SetBody(i, c.charset.Decode(nil, slab.Body(i)))
		}
	}
	c.batch.slab = nil
	return batching.EmitOrDrop(ctx, c.out, slab, c.compat, c.counters)
}
