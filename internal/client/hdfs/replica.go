package hdfs

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// maxPacket is Hadoop's limit for a packet.
const maxPacket = 16 << 20

// replicaReader reads the rest of a block from one DataNode.
type replicaReader struct {
	client *Client
	conn   *transfer
	packetDecoder
	unread []byte
}

func (c *Client) openReplica(caller context.Context, node datanode, b *block, offset, length int64) (*replicaReader, error) {
	ctx, cancel := context.WithTimeoutCause(caller, min(c.cfg.Timeout, suspectAfter+probeTimeout), errSilent)
	defer cancel()
	conn, err := c.startTransfer(ctx, node, b, opReadBlock, pb.Builder{}.Message(1, b.operationHeader(c.name)).Int(2, offset).Int(3, length))
	if err != nil {
		if caller.Err() == nil && !errors.Is(err, ErrNoNameNode) {
			c.excluded.add(node, true)
		}
		return nil, err
	}
	r := &replicaReader{client: c, conn: conn}
	if err = conn.refusal(); err == nil {
		checksum := conn.response.Message(4).Message(1)
		r.packetDecoder, err = newPacketDecoder(checksum.Uint(1), checksum.Uint(2), offset)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return r, nil
}

func (r *replicaReader) read(ctx context.Context, p []byte) (int, error) {
	for len(r.unread) == 0 {
		ctx, cancel := stall.WithProgress(ctx, r.client.cfg.Timeout, errSilent, func() uint64 { return stall.Moved(r.conn.Conn) })
		err := during(ctx, r.conn, func() (err error) {
			r.unread, err = r.next(r.conn.in)
			return err
		})
		cancel()
		if err != nil {
			return 0, err
		}
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// packetDecoder checks the packets of a block that a DataNode sends.
type packetDecoder struct {
	table  *crc32.Table // nil for a block without checksums
	chunk  int
	offset int64 // in the block, of the next byte wanted
	buf    []byte
}

func newPacketDecoder(checksumType, chunk uint64, offset int64) (packetDecoder, error) {
	table, known := map[uint64]*crc32.Table{checksumNone: nil, checksumCRC32: crc32.IEEETable, checksumCRC32C: checksum.Table}[checksumType]
	if !known || chunk == 0 || chunk > maxPacket {
		return packetDecoder{}, fmt.Errorf("unknown checksum type %d over %d bytes", checksumType, chunk)
	}
	return packetDecoder{table: table, chunk: int(chunk), offset: offset}, nil
}

var errMalformedPacket = errors.New("sent a malformed packet")

// next returns the wanted data of the next packet, which is valid until the next call.
func (d *packetDecoder) next(in io.Reader) ([]byte, error) {
	var lengths [6]byte
	if _, err := io.ReadFull(in, lengths[:]); err != nil {
		return nil, err
	}
	payload, headerSize := int64(binary.BigEndian.Uint32(lengths[:]))-4, int(binary.BigEndian.Uint16(lengths[4:]))
	if payload < 0 || payload > maxPacket {
		return nil, errMalformedPacket
	}
	size := headerSize + int(payload)
	d.buf = slices.Grow(d.buf[:0], size)[:size]
	if _, err := io.ReadFull(in, d.buf); err != nil {
		return nil, err
	}
	header, err := pb.Parse(d.buf[:headerSize])
	start, length := header.Int(1), header.Int(4)
	if err != nil || length < 0 || length > payload || start < 0 || start > d.offset {
		return nil, errMalformedPacket
	}
	if length == 0 {
		return nil, errors.New("has a replica that is too short")
	}
	sums, data := d.buf[headerSize:size-int(length)], d.buf[size-int(length):]
	if err := d.verify(sums, data, start); err != nil {
		return nil, err
	}
	data = data[min(d.offset-start, length):] // the first packet starts at a chunk boundary
	d.offset += int64(len(data))
	return data, nil
}

func (d *packetDecoder) verify(sums, data []byte, start int64) error {
	if d.table == nil {
		return nil
	}
	if len(sums) != (len(data)+d.chunk-1)/d.chunk*4 {
		return errMalformedPacket
	}
	for chunk := range slices.Chunk(data, d.chunk) {
		if crc32.Checksum(chunk, d.table) != binary.BigEndian.Uint32(sums) {
			return fmt.Errorf("has a corrupt replica: checksum mismatch at byte %d of the block", start)
		}
		sums, start = sums[4:], start+int64(len(chunk))
	}
	return nil
}

// datanode is a DataNode, and its storage for one block.
type datanode struct {
	ip, host, port string
	info, id       pb.Builder // DatanodeInfoProto and DatanodeIDProto, as the NameNode sent them
	storageID      string
	storageType    uint64
}

// String is the address by which DataNodes name each other in errors.
func (d datanode) String() string { return d.ip + ":" + d.port }

func (d datanode) address(useHostname bool) string {
	if useHostname {
		return net.JoinHostPort(d.host, d.port)
	}
	return net.JoinHostPort(d.ip, d.port)
}

// block is a block of a file with its replicas.
type block struct {
	pool   string
	id     uint64
	stamp  uint64 // the generation stamp: each recovery raises it, which outdates the replicas left out
	size   int64
	offset int64      // in the file
	token  pb.Builder // TokenProto; a secret
	nodes  []datanode
}

// parseBlock reads a LocatedBlockProto.
func parseBlock(located pb.Message) *block {
	m := located.Message(1)
	b := &block{pool: m.String(1), id: m.Uint(2), stamp: m.Uint(3), size: m.Int(4), offset: located.Int(2), token: located.Bytes(5)}
	types, ids := located.Uints(7), located.Strings(8)
	encoded := located.Strings(3)
	for i, info := range located.Messages(3) {
		const disk = 1
		id := info.Message(1)
		node := datanode{ip: id.String(1), host: id.String(2), port: strconv.FormatUint(id.Uint(4), 10),
			info: pb.Builder(encoded[i]), id: info.Bytes(1), storageType: disk}
		if i < len(types) && i < len(ids) {
			node.storageType, node.storageID = types[i], ids[i]
		}
		b.nodes = append(b.nodes, node)
	}
	return b
}

// extended is an ExtendedBlockProto.
func (b *block) extended() pb.Builder {
	return pb.Builder{}.String(1, b.pool).Uint(2, b.id).Uint(3, b.stamp).Int(4, b.size)
}

// operationHeader is a ClientOperationHeaderProto.
func (b *block) operationHeader(client string) pb.Builder {
	return pb.Builder{}.Message(1, pb.Builder{}.Message(1, b.extended()).Message(2, b.token)).String(2, client)
}
