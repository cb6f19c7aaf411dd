package hadoopsasl

import (
	"crypto/aes"
	"crypto/cipher"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// ctrChunkBytes is how much is encrypted for one write, and so the buffer of a connection.
const ctrChunkBytes = 64 << 10

// ctrConn encrypts each direction as one AES/CTR stream, in the place of SASL's own ciphers.
type ctrConn struct {
	net.Conn
	send, receive cipher.Stream
	buffer        []byte
}

// newCTRConn takes the keys from a CipherOptionProto, whose "in" and "out" are the DataNode's.
func newCTRConn(conn net.Conn, layer securityLayer, option pb.Message) (net.Conn, error) {
	if option.Uint(1) != suiteAESCTR {
		return nil, fmt.Errorf("the DataNode chose cipher suite %d, which was not offered", option.Uint(1))
	}
	send, err := ctrStream(layer, option.Bytes(2), option.Bytes(3))
	if err != nil {
		return nil, err
	}
	receive, err := ctrStream(layer, option.Bytes(4), option.Bytes(5))
	if err != nil {
		return nil, err
	}
	return &ctrConn{Conn: conn, send: send, receive: receive}, nil
}

func ctrStream(layer securityLayer, wrappedKey, iv []byte) (cipher.Stream, error) {
	key, err := layer.Unwrap(wrappedKey)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil || len(iv) != aes.BlockSize {
		return nil, errors.New("the DataNode's AES key or IV has the wrong size")
	}
	return cipher.NewCTR(block, iv), nil
}

func (c *ctrConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.receive.XORKeyStream(p[:n], p[:n])
	return n, err
}

func (c *ctrConn) Write(p []byte) (written int, err error) {
	for chunk := range slices.Chunk(p, ctrChunkBytes) {
		c.buffer = slices.Grow(c.buffer[:0], len(chunk))[:len(chunk)]
		c.send.XORKeyStream(c.buffer, chunk)
		n, err := c.Conn.Write(c.buffer)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// NetConn returns the connection below.
func (c *ctrConn) NetConn() net.Conn { return c.Conn }
