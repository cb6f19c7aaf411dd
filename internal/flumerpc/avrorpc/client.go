package avrorpc

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// Client calls a source, one call after the other. After an error it is of no use
// any more.
type Client struct {
	conn   net.Conn
	in     *bufio.Reader
	agreed bool
	serial uint32
	out    []byte
}

// NewClient calls over conn.
func NewClient(conn net.Conn) *Client {
	return &Client{conn: conn, in: bufio.NewReader(conn)}
}

// Close ends the connection.
func (c *Client) Close() error { return c.conn.Close() }

// shown is how much of a server's text goes into an error.
const shown = 500

// replyMax bounds an answer: a status, or the text of an error with its trace.
const replyMax = 16 << 20

// Do makes a call, whose arguments add appends in Avro's form, and waits until
// deadline for its status.
func (c *Client) Do(name string, add func(dst []byte) []byte, deadline time.Time) (Status, error) {
	if err := c.conn.SetDeadline(deadline); err != nil {
		return Unknown, err
	}
	c.serial++
	c.out = frame(c.out, c.serial)
	if !c.agreed {
		var err error
		text := protocol // so that one call is enough
		if c.out, err = offerSchema.AppendEncode(c.out, &offer{ClientHash: ours, ClientProtocol: &text, ServerHash: ours}); err != nil {
			return Unknown, err
		}
	}
	c.out = append(c.out, 0) // no meta data
	c.out = append(binary.AppendVarint(c.out, int64(len(name))), name...)
	c.out = add(c.out)
	if _, err := c.conn.Write(seal(c.out)); err != nil {
		return Unknown, err
	}
	h, err := ReadHead(c.in)
	if err != nil {
		return Unknown, fmt.Errorf("no response: %w", err)
	}
	if h.Serial != c.serial {
		return Unknown, fmt.Errorf("got the response to call %d, expected %d", h.Serial, c.serial)
	}
	reply := record.NewSlab(256)
	defer reply.Release()
	if _, err := ReadMessage(c.in, h, reply, replyMax); err != nil {
		return Unknown, fmt.Errorf("incomplete response: %w", err)
	}
	return c.read(reply.Buffer())
}

func (c *Client) read(message []byte) (Status, error) {
	if !c.agreed {
		var m match
		rest, err := matchSchema.Decode(message, &m)
		if err != nil {
			return Unknown, fmt.Errorf("invalid handshake response: %w", err)
		}
		if m.Match == "NONE" {
			return Unknown, errors.New("the server does not speak the protocol of Flume's avro source")
		}
		c.agreed, message = true, rest
	}
	var a answer
	rest, err := answerSchema.Decode(message, &a)
	if err != nil {
		return Unknown, fmt.Errorf("invalid response: %w", err)
	}
	n, used := binary.Varint(rest) // a status, or the kind of the error
	if used <= 0 {
		return Unknown, errors.New("response has no status")
	}
	if !a.Failed {
		return Status(n), nil
	}
	size, more := binary.Varint(rest[used:])
	text := rest[used+max(more, 0):]
	return Unknown, fmt.Errorf("server exception: %s", text[:min(max(0, size), int64(len(text)), shown)])
}
