package hdfs

import (
	"net"
	"strconv"

	"github.com/sluicehq/sluice/internal/encoding/pb"
)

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
