package hdfs

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopsasl"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

// The data transfer protocol.
const (
	transferVersion = 28
	opWriteBlock    = 80
	opReadBlock     = 81

	statusSuccess = 0

	checksumNone   = 0
	checksumCRC32  = 1
	checksumCRC32C = 2

	chunkSize = 512 // bytes under one checksum, in the blocks that this client writes

	maxTransferMessage = 1 << 20
)

func statusError(status uint64, message string) error {
	name, ok := map[uint64]string{1: "failed", 2: "found a checksum error", 5: "refused the block access token", 8: "is restarting"}[status]
	if !ok {
		name = fmt.Sprintf("answered with status %d", status)
	}
	if message != "" {
		name += ": " + servertext.OneLine(message)
	}
	return errors.New(name)
}

// transfer is a connection to a DataNode that has answered an operation.
type transfer struct {
	net.Conn
	in       *bufio.Reader
	response pb.Message // BlockOpResponseProto
}

// startTransfer sends an operation and reads the response, whatever its status.
func (c *Client) startTransfer(ctx context.Context, node datanode, b *block, op byte, request pb.Builder) (*transfer, error) {
	conn, err := c.dialDataNode(ctx, node, b)
	if err != nil {
		return nil, err
	}
	// The buffer is for acks and headers: larger reads bypass it.
	t := &transfer{Conn: conn, in: bufio.NewReaderSize(conn, 512)}
	err = during(ctx, conn, func() (err error) {
		if _, err = conn.Write(request.Delimited([]byte{0, transferVersion, op})); err == nil {
			t.response, err = readDelimited(t.in)
		}
		return err
	})
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return t, nil
}

// refusal is the error in the response, or nil.
func (t *transfer) refusal() error {
	if status := t.response.Uint(1); status != statusSuccess {
		return statusError(status, t.response.String(5))
	}
	return nil
}

func readDelimited(in *bufio.Reader) (pb.Message, error) {
	n, err := binary.ReadUvarint(in)
	if err != nil {
		return pb.Message{}, err
	}
	if n > maxTransferMessage {
		return pb.Message{}, fmt.Errorf("a message of %d bytes is not the data transfer protocol", n)
	}
	body := make([]byte, n)
	if _, err := io.ReadFull(in, body); err != nil {
		return pb.Message{}, err
	}
	return pb.Parse(body)
}

// packet is a piece of a block on its way to the DataNodes.
type packet struct {
	seqno  int64
	offset int64   // in the block; a multiple of chunkSize if there is data
	data   *buffer // nil for none
	sync   bool    // fsync before the ack
	last   bool    // finalize the replica; such a packet has no data
}

func (p packet) end() int64 { return p.offset + int64(len(p.data.bytes())) }

// appendHead appends what precedes the data: lengths, header and checksums.
func (p packet) appendHead(dst []byte) []byte {
	data := p.data.bytes()
	chunks := (len(data) + chunkSize - 1) / chunkSize
	dst = binary.BigEndian.AppendUint32(dst, uint32(4+4*chunks+len(data)))
	lengthAt := len(dst)
	dst = pb.Builder(append(dst, 0, 0)).Fixed64(1, uint64(p.offset)).Fixed64(2, uint64(p.seqno)).Bool(3, p.last).Fixed32(4, uint32(len(data))).Bool(5, p.sync)
	binary.BigEndian.PutUint16(dst[lengthAt:], uint16(len(dst)-lengthAt-2))
	for len(data) > 0 {
		n := min(len(data), chunkSize)
		dst = binary.BigEndian.AppendUint32(dst, checksum.Of(data[:n]))
		data = data[n:]
	}
	return dst
}

// dialDataNode returns a connection that is ready for one operation on the block.
func (c *Client) dialDataNode(ctx context.Context, node datanode, b *block) (net.Conn, error) {
	conn, err := c.dialWithKey(ctx, node, b)
	if errors.Is(err, hadoopsasl.ErrStaleKey) {
		return c.dialWithKey(ctx, node, b)
	}
	return conn, err
}

func (c *Client) dialWithKey(ctx context.Context, node datanode, b *block) (net.Conn, error) {
	key, err := c.encryptionKey(ctx, b)
	if err != nil {
		return nil, err
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", node.address(c.cfg.UseHostname))
	if err != nil {
		return nil, err
	}
	port, _ := strconv.Atoi(node.port) // parseBlock has formatted it
	var protected net.Conn
	err = during(ctx, conn, func() (err error) {
		protected, err = c.cfg.Security.DataNode(conn, hadoopsasl.Transfer{Port: port, Token: b.token, Key: key})
		return err
	})
	if err != nil {
		c.dataKey.Store(nil)
		_ = conn.Close()
		return nil, err
	}
	return protected, nil
}

// dataKeyReuse is how long the NameNode's answer about encryption is used. Keys live ten
// hours by default.
const dataKeyReuse = time.Minute

// dataKey is a DataEncryptionKeyProto, a secret, or nil without dfs.encrypt.data.transfer.
type dataKey struct {
	encoded []byte
	fetched time.Time
}

// encryptionKey asks the NameNode, whose configuration decides about encryption.
func (c *Client) encryptionKey(ctx context.Context, b *block) ([]byte, error) {
	if token, _ := pb.Parse(b.token); len(token.Bytes(1)) == 0 {
		return nil, nil // encryption needs block tokens
	}
	if key := c.dataKey.Load(); key != nil && time.Since(key.fetched) < dataKeyReuse {
		return key.encoded, nil
	}
	reply, err := c.namenodes.call(ctx, "getDataEncryptionKey", nil)
	if err != nil {
		return nil, fmt.Errorf("getting the data encryption key: %w", err)
	}
	c.dataKey.Store(&dataKey{encoded: reply.Bytes(1), fetched: time.Now()})
	return reply.Bytes(1), nil
}
