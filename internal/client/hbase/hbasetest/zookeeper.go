package hbasetest

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"

	"github.com/sluicehq/sluice/internal/pb"
)

// serveZooKeeper serves one session. The only znode is /hbase/meta-region-server.
func (c *Cluster) serveZooKeeper(conn net.Conn) {
	const getData, closeSession, noNode, statBytes = 4, -11, -101, 68
	if _, err := readFrame(conn); err != nil {
		return
	}
	session, _ := binary.Append(nil, binary.BigEndian, []int32{0, 10000, 0, 1, 0}) // version, timeout, id, no password
	if _, err := conn.Write(appendFrame(nil, session)); err != nil {
		return
	}
	for op := int32(0); op != closeSession; {
		request, err := readFrame(conn)
		if err != nil {
			return
		}
		op = int32(binary.BigEndian.Uint32(request[4:]))
		code, body := int32(0), []byte(nil)
		switch {
		case op != getData:
		case bytes.Contains(request, appendFrame(nil, []byte("/hbase/meta-region-server"))):
			server := pb.Builder{}.String(1, "127.0.0.1").Uint(2, uint64(netip.MustParseAddrPort(c.servers[0]).Port()))
			data := pb.Builder(append(appendFrame([]byte{0xff}, []byte("master")), "PBUF"...)).Message(1, server)
			body = append(appendFrame(nil, data), make([]byte, statBytes)...)
		default:
			code = noNode
		}
		header, _ := binary.Append(request[:4], binary.BigEndian, []int32{0, 1, code}) // after the xid: zxid, error
		if _, err := conn.Write(appendFrame(nil, append(header, body...))); err != nil {
			return
		}
	}
}
