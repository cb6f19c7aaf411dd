package hbasetest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// thrown is an exception; the zero value is none.
type thrown struct{ class, message string }

func (e thrown) encode() pb.Builder {
	class := "org.apache.hadoop.hbase." + e.class
	return pb.Builder{}.String(1, class).String(2, class+": "+e.message+"\n\tat somewhere")
}

func (c *Cluster) serveRegions(conn net.Conn, server int) {
	if _, err := io.CopyN(io.Discard, conn, 6); err != nil { // the preamble
		return
	}
	if _, err := bounded.ReadFrame(conn, math.MaxUint32); err != nil { // the connection header
		return
	}
	for {
		frame, err := bounded.ReadFrame(conn, math.MaxUint32)
		if err != nil {
			return
		}
		header, rest, _ := pb.ParseDelimited(frame)
		request, _, _ := pb.ParseDelimited(rest)
		c.mu.Lock()
		response, e := c.handle(server, header.String(3), request)
		silent, lose := c.faults.Silent, header.String(3) == "Multi" && c.faults.LoseResponse != nil && c.faults.LoseResponse()
		c.mu.Unlock()
		if silent {
			continue
		}
		head := pb.Builder{}.Uint(1, header.Uint(1))
		if e.class != "" {
			head = head.Message(2, e.encode())
		}
		if lose {
			return
		}
		if _, err := conn.Write(appendFrame(nil, response.Delimited(head.Delimited(nil)))); err != nil {
			return
		}
	}
}

func (c *Cluster) handle(server int, method string, request pb.Message) (response pb.Builder, e thrown) {
	c.calls[method]++
	switch name := request.Message(1).String(2); {
	case method == "Multi":
		for _, action := range request.Messages(1) {
			response = response.Message(1, c.regionAction(server, action))
		}
	case method == "Scan":
		response = c.scanMeta(request.Message(2).String(3))
	case name == "hbase:meta,,1" && c.faults.Disabled:
		response = response.Message(1, pb.Builder{}.Message(1, cell("", "state", pb.Builder{}.Uint(1, 1))))
	case name == "hbase:meta,,1":
	default: // Get or Mutate of Verify
		if _, e = c.serving(server, name); e.class == "" && method == "Get" {
			e = c.checkFamily(request.Message(2).Message(2).String(1))
		}
	}
	return response, e
}

func cell(row, qualifier string, value []byte) pb.Builder {
	return pb.Builder{}.String(1, row).String(3, qualifier).Bytes(6, value)
}

func (r region) name() string { return fmt.Sprintf("t,%s,%d", r.start, r.id) }

// scanMeta answers a reverse scan from TABLE,ROW,ID.
func (c *Cluster) scanMeta(from string) (response pb.Builder) {
	row := from[strings.IndexByte(from, ',')+1 : strings.LastIndexByte(from, ',')]
	for _, r := range slices.Backward(c.regions) {
		if r.start <= row && !c.faults.Missing {
			info := pb.Builder("PBUF").String(3, r.start).String(4, r.end)
			response = response.Message(5, pb.Builder{}.
				Message(1, cell(r.name(), "regioninfo", info)).Message(1, cell(r.name(), "server", []byte(c.servers[r.server]))))
		}
	}
	return response
}

func (c *Cluster) serving(server int, name string) (region, thrown) {
	for _, r := range c.regions {
		if r.name() == name && r.server == server && !c.faults.Disabled && !c.faults.Missing {
			return r, thrown{}
		}
	}
	return region{}, thrown{"NotServingRegionException", name + " is not online"}
}

func (c *Cluster) checkFamily(family string) thrown {
	if c.faults.Family != "" && c.faults.Family != family {
		return thrown{"regionserver.NoSuchColumnFamilyException", "Column family " + family + " does not exist"}
	}
	return thrown{}
}

func (c *Cluster) regionAction(server int, request pb.Message) (result pb.Builder) {
	r, e := c.serving(server, request.Message(1).String(2))
	if e.class != "" {
		return result.Message(2, e.encode())
	}
	actions := request.Messages(3)
	var all thrown // as in HBase, one cell that is too large fails them all
	for _, action := range actions {
		for _, column := range action.Message(2).Message(3).Messages(2) {
			if limit := c.faults.MaxValueBytes; limit > 0 && len(column.Bytes(2)) > limit {
				all = thrown{"DoNotRetryIOException", fmt.Sprintf("Cell[x] with size %d exceeds limit of %d bytes", len(column.Bytes(2)), limit)}
			}
		}
	}
	for _, action := range actions {
		if e = all; e.class == "" {
			e = c.mutate(r, action.Message(2))
		}
		outcome := pb.Builder{}.Uint(1, action.Uint(1))
		if e.class != "" {
			outcome = outcome.Message(3, e.encode())
		}
		result = result.Message(1, outcome)
	}
	return result
}

func (c *Cluster) mutate(r region, m pb.Message) thrown {
	key, family, nonce := m.String(1), m.Message(3), m.Uint(9)
	if key < r.start || r.end != "" && key >= r.end {
		return thrown{"DoNotRetryIOException", "the row is outside of the region"}
	}
	if e := c.checkFamily(family.String(1)); e.class != "" {
		return e
	}
	if c.faults.Throw != nil {
		if class := c.faults.Throw(key, family.Message(2).String(2)); class != "" {
			return thrown{class, "as the test asked"}
		}
	}
	if nonce != 0 && c.nonces[nonce] {
		return thrown{}
	}
	row := c.byKey[key]
	if row == nil {
		row = &Row{Key: key, Cells: map[string]string{}}
		c.byKey[key], c.rows = row, append(c.rows, row)
	}
	row.SkipWAL = m.Uint(6) == 1
	for _, column := range family.Messages(2) {
		value := bytes.Clone(column.Bytes(2))
		if m.Uint(2) == 1 {
			c.nonces[nonce] = true
			c.calls["increment"]++
			binary.BigEndian.PutUint64(value, binary.BigEndian.Uint64(value)+row.Counter(column.String(1)))
		}
		row.Cells[column.String(1)] = string(value)
	}
	return thrown{}
}

// Counter reads a cell that was incremented; it is 0 if there is none.
func (r Row) Counter(column string) uint64 {
	if len(r.Cells[column]) != 8 {
		return 0
	}
	return binary.BigEndian.Uint64([]byte(r.Cells[column]))
}
