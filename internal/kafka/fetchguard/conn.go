package fetchguard

import (
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// requestPrefix is a request's length, key, version and correlation id.
	requestPrefix = 12
	// responsePrefix is a response's length and correlation id.
	responsePrefix = 8
	// responseMax is the most that franz-go can be told to read.
	responseMax = 1 << 30
	// responseStep of a response is allocated before any of it has arrived.
	responseStep = 16 << 20
)

// conn passes everything through but the responses to Fetch and Metadata. As
// with franz-go's own use of it, one goroutine writes and one reads.
type conn struct {
	net.Conn
	guard *Guard

	mu    sync.Mutex
	asked map[int32]request // by correlation id

	prefix  []byte // of the request being written, while incomplete
	writing int    // bytes of that request after its prefix

	head    [responsePrefix]byte
	got     int    // bytes of head
	pending []byte // for the client to read next
	buffer  []byte // of GetBuffer; returned to the pool when pending is read
	passing int    // bytes to pass through after pending
}

type request struct {
	key     kmsg.Key
	version int16
}

func (c *conn) Write(b []byte) (int, error) {
	for rest := b; len(rest) > 0; {
		if n := min(c.writing, len(rest)); n > 0 {
			c.writing, rest = c.writing-n, rest[n:]
			continue
		}
		n := min(requestPrefix-len(c.prefix), len(rest))
		if c.prefix, rest = append(c.prefix, rest[:n]...), rest[n:]; len(c.prefix) == requestPrefix {
			c.noteRequest()
		}
	}
	return c.Conn.Write(b)
}

func (c *conn) noteRequest() {
	in := kbin.Reader{Src: c.prefix}
	size, r, correlation := in.Int32(), request{kmsg.Key(in.Int16()), in.Int16()}, in.Int32()
	c.prefix, c.writing = c.prefix[:0], int(size)+4-requestPrefix
	if r.key == kmsg.Fetch || r.key == kmsg.Metadata {
		c.mu.Lock()
		c.asked[correlation] = r
		c.mu.Unlock()
	}
}

func (c *conn) Read(b []byte) (int, error) {
	if len(c.pending) == 0 && c.passing <= 0 {
		if err := c.nextResponse(); err != nil {
			return 0, err
		}
	}
	if len(c.pending) == 0 {
		n, err := c.Conn.Read(b[:min(len(b), c.passing)])
		c.passing -= n
		return n, err
	}
	n := copy(b, c.pending)
	if c.pending = c.pending[n:]; len(c.pending) == 0 {
		record.PutBuffer(c.buffer)
		c.pending, c.buffer = nil, nil
	}
	return n, nil
}

func (c *conn) nextResponse() error {
	n, err := io.ReadFull(c.Conn, c.head[c.got:])
	if c.got += n; err != nil {
		if c.got == 0 || err != io.ErrUnexpectedEOF {
			return err
		}
		// Too short for Kafka, as a TLS alert is. franz-go can say what it is.
		c.pending, c.got = c.head[:c.got:c.got], 0
		return nil
	}
	c.got = 0
	size, correlation := int(binary.BigEndian.Uint32(c.head[:]))+4, int32(binary.BigEndian.Uint32(c.head[4:]))
	c.mu.Lock()
	r, wanted := c.asked[correlation]
	delete(c.asked, correlation)
	c.mu.Unlock()
	if !wanted || size < responsePrefix || size > responseMax+4 {
		c.pending, c.passing = c.head[:], size-responsePrefix
		return nil
	}
	frame, err := c.readFrame(size)
	if err != nil {
		return err
	}
	c.buffer, c.pending = frame, c.guard.inspect(r, frame)
	return nil
}

// readFrame reads the rest of the response that head begins.
func (c *conn) readFrame(size int) ([]byte, error) {
	frame := append(record.GetBuffer(min(size, responseStep)), c.head[:]...)
	for len(frame) < size {
		step := min(size-len(frame), max(len(frame), responseStep-len(frame)))
		frame = slices.Grow(frame, step)
		if _, err := io.ReadFull(c.Conn, frame[len(frame):len(frame)+step]); err != nil {
			record.PutBuffer(frame)
			return nil, err
		}
		frame = frame[:len(frame)+step]
	}
	return frame, nil
}

// inspect returns the frame that the client gets. What cannot be decoded is left
// for the client to refuse.
func (g *Guard) inspect(r request, frame []byte) []byte {
	resp := r.key.Response()
	resp.SetVersion(r.version)
	in := kbin.Reader{Src: frame[responsePrefix:]}
	if resp.IsFlexible() {
		kmsg.SkipTags(&in)
	}
	if !in.Ok() || resp.ReadFrom(in.Src) != nil {
		return frame
	}
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		g.learnNames(resp)
	case *kmsg.FetchResponse:
		if g.filter(resp) {
			frame = resp.AppendTo(slices.Clone(frame[:len(frame)-len(in.Src)]))
			binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
		}
	}
	return frame
}

func (g *Guard) learnNames(resp *kmsg.MetadataResponse) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, t := range resp.Topics {
		if t.Topic != nil {
			g.names[t.TopicID] = *t.Topic
		}
	}
}
