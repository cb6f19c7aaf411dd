package transport

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nkeys"
)

const (
	// pipeBytes is the most that a NATS server reads or writes in one piece.
	pipeBytes = 64 << 10
	// bulkFrameMax keeps most messages within one read of a server, which allocates for
	// and copies each that spans two.
	bulkFrameMax = 16 << 10
)

var errNotConnected = errors.New("not connected to this node's NATS server")

// bulkClient connects the bulk lane to the NATS server of this process. It speaks just enough
// of the client protocol for one subscription. nats.go allocates a copy of every message that
// it receives, which for records costs more than the network does.
type bulkClient struct {
	dial    func() (net.Conn, error)
	key     nkeys.KeyPair
	subject string
	// receive is given each message, which is valid until it returns.
	receive func(data []byte)
	trouble func(error)

	done chan struct{}
	wg   sync.WaitGroup

	connMu sync.Mutex // apart from mu, so that close can interrupt a write
	conn   net.Conn

	mu  sync.Mutex
	out *bufio.Writer // nil between two connections
}

// start returns once the subscription is in place. From then on c reconnects by itself.
func (c *bulkClient) start() error {
	c.done = make(chan struct{})
	in, err := c.connect()
	if err != nil {
		return err
	}
	c.wg.Go(func() {
		for {
			if err == nil {
				err = c.read(in, false)
			}
			c.disconnect()
			select {
			case <-c.done:
				return
			case <-time.After(reconnectWait):
			}
			c.trouble(err)
			in, err = c.connect()
		}
	})
	return nil
}

func (c *bulkClient) connect() (*bufio.Reader, error) {
	conn, err := c.dial()
	if err != nil {
		return nil, err
	}
	c.connMu.Lock()
	c.conn = conn
	c.connMu.Unlock()
	_ = conn.SetDeadline(time.Now().Add(readyMax))
	select {
	case <-c.done: // close may have missed this connection
		return nil, errors.Join(net.ErrClosed, conn.Close())
	default:
	}
	in := bufio.NewReaderSize(conn, pipeBytes)
	if err := c.login(in, conn); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	_ = conn.SetDeadline(time.Time{})
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out = bufio.NewWriterSize(conn, pipeBytes)
	return in, nil
}

func (c *bulkClient) login(in *bufio.Reader, out io.Writer) error {
	line, err := in.ReadSlice('\n')
	if err != nil {
		return err
	}
	var info struct{ Nonce string }
	if err := json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO")), &info); err != nil {
		return fmt.Errorf("the server's INFO: %w", err)
	}
	public, errPublic := c.key.PublicKey()
	signature, errSign := c.key.Sign([]byte(info.Nonce))
	if err := errors.Join(errPublic, errSign); err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "CONNECT {\"verbose\":false,\"pedantic\":false,\"protocol\":1,\"echo\":false,\"nkey\":%q,\"sig\":%q}\r\nSUB %s 1\r\nPING\r\n",
		public, base64.RawURLEncoding.EncodeToString(signature), c.subject)
	if err != nil {
		return err
	}
	return c.read(in, true)
}

// read handles what the server sends, until the connection ends or, if asked, until a PONG.
func (c *bulkClient) read(in *bufio.Reader, untilPong bool) error {
	for {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return err
		}
		line = bytes.TrimSpace(line)
		switch {
		case bytes.HasPrefix(line, []byte("MSG ")):
			err = c.message(in, line[bytes.LastIndexByte(line, ' ')+1:])
		case string(line) == "PING":
			// Not from here: a publish may hold the lock until this goroutine reads on.
			c.wg.Go(c.pong)
		case string(line) == "PONG" && untilPong:
			return nil
		case bytes.HasPrefix(line, []byte("-ERR")):
			err = errors.New(string(line))
		}
		if err != nil {
			return err
		}
	}
}

func (c *bulkClient) message(in *bufio.Reader, length []byte) error {
	n, err := strconv.Atoi(string(length))
	if err != nil || n < 0 || n > serverPayload {
		return fmt.Errorf("a message of %q bytes", length)
	}
	var data []byte
	if n <= in.Size() {
		if data, err = in.Peek(n); err == nil {
			_, err = in.Discard(n) // data stays in place until the next read
		}
	} else { // from a node of an earlier release
		data = make([]byte, n)
		_, err = io.ReadFull(in, data)
	}
	if err == nil {
		c.receive(data) // read takes the line end behind it for an empty line
	}
	return err
}

// publish buffers a message until flush, or until the buffer is full.
func (c *bulkClient) publish(subject string, data []byte) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out == nil {
		return errNotConnected
	}
	head := append(append(append(c.out.AvailableBuffer(), "PUB "...), subject...), ' ')
	// A bufio.Writer keeps its first error, so the last write reports it.
	_, _ = c.out.Write(append(strconv.AppendInt(head, int64(len(data)), 10), "\r\n"...))
	_, _ = c.out.Write(data)
	_, err := c.out.WriteString("\r\n")
	return err
}

func (c *bulkClient) flush() { c.send("") }
func (c *bulkClient) pong()  { c.send("PONG\r\n") }

// send ignores errors: read sees a broken connection too.
func (c *bulkClient) send(text string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.out != nil {
		_, _ = c.out.WriteString(text)
		_ = c.out.Flush()
	}
}

func (c *bulkClient) disconnect() {
	c.connMu.Lock()
	_ = c.conn.Close()
	c.connMu.Unlock()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out = nil
}

func (c *bulkClient) close() {
	close(c.done)
	c.disconnect()
	c.wg.Wait()
}
