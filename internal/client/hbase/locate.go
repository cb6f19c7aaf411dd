package hbase

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/text/servertext"
)

const (
	metaRegion = "hbase:meta,,1"
	pbMagic    = "PBUF" // precedes a protobuf message that HBase stores

	// metaRows is how many rows a lookup reads: the parents of splits stay in
	// hbase:meta for a while, and may come before the region that serves a row.
	metaRows = 8
)

// region is a range of rows and the server that had it when it was looked up.
type region struct {
	name       []byte
	start, end []byte // end is exclusive, and empty for the last region
	server     string
}

func (r *region) contains(row []byte) bool {
	return bytes.Compare(r.start, row) <= 0 && (len(r.end) == 0 || bytes.Compare(row, r.end) < 0)
}

// regionCache holds regions that do not overlap, sorted by start.
type regionCache []*region

func (c regionCache) search(row []byte) (int, bool) {
	return slices.BinarySearchFunc(c, row, func(r *region, row []byte) int { return bytes.Compare(r.start, row) })
}

func (c regionCache) find(row []byte) *region {
	i, exact := c.search(row)
	if !exact {
		i--
	}
	if i < 0 || !c[i].contains(row) {
		return nil
	}
	return c[i]
}

// add replaces the regions that r overlaps: they were split or merged.
func (c *regionCache) add(r *region) {
	*c = slices.DeleteFunc(*c, func(old *region) bool { return old.contains(r.start) || r.contains(old.start) })
	i, _ := c.search(r.start)
	*c = slices.Insert(*c, i, r)
}

func (c *regionCache) remove(r *region) {
	if i, ok := c.search(r.start); ok && (*c)[i] == r {
		*c = slices.Delete(*c, i, i+1)
	}
}

// regionSpecifier names a region in a request.
func regionSpecifier(name []byte) pb.Builder { return pb.Builder{}.Uint(1, 1).Bytes(2, name) }

// locate returns the region of a row.
func (c *Client) locate(ctx context.Context, row []byte) (*region, error) {
	if r := c.regions.find(row); r != nil {
		return r, nil
	}
	if err := c.checkEnabled(ctx); err != nil {
		return nil, err
	}
	// The rows of hbase:meta are TABLE,START,ID: scan backwards from beyond the last
	// one that can start at row. That key, too, must fit the limit of a row key.
	table, lastID := c.config.Table+",", ",99999999999999"
	from := slices.Concat([]byte(table), row[:min(len(row), maxRowBytes-len(table)-len(lastID))], []byte(lastID))
	scan := pb.Builder{}.Message(1, pb.Builder{}.String(1, "info")).Bytes(3, from).String(4, table+",").Bool(15, true)
	response, err := c.callMeta(ctx, "Scan", pb.Builder{}.Message(2, scan).Uint(4, metaRows).Bool(5, true))
	if err != nil {
		return nil, err
	}
	r, err := regionFor(row, response.Messages(5))
	if err == nil {
		c.regions.add(r)
	}
	return r, err
}

// regionFor picks the region that serves row from rows of hbase:meta.
func regionFor(row []byte, results []pb.Message) (*region, error) {
	if len(results) == 0 {
		return nil, lasting("it does not exist; create it, or correct table")
	}
	for _, result := range results {
		name, encoded := cellOf(result, "regioninfo")
		info, err := pb.Parse(bytes.TrimPrefix(encoded, []byte(pbMagic)))
		if err != nil {
			return nil, fmt.Errorf("read hbase:meta: %w", err)
		}
		_, server := cellOf(result, "server")
		r := &region{name: bytes.Clone(name), start: bytes.Clone(info.Bytes(3)), end: bytes.Clone(info.Bytes(4))}
		if offline, split := info.Bool(5), info.Bool(6); name == nil || offline || split || !r.contains(row) {
			continue
		}
		colon := bytes.LastIndexByte(server, ':') // an IPv6 address has no brackets here
		if colon <= 0 {
			return nil, fmt.Errorf("region %s is not assigned to a server", servertext.OneLine(string(name)))
		}
		r.server = net.JoinHostPort(servertext.OneLine(strings.Trim(string(server[:colon]), "[]")), servertext.OneLine(string(server[colon+1:])))
		return r, nil
	}
	return nil, errors.New("hbase:meta has no online region for a row")
}

// cellOf returns the row and the value of the cell of a Result that has the qualifier.
func cellOf(result pb.Message, qualifier string) (row, value []byte) {
	for _, cell := range result.Messages(1) {
		if string(cell.Bytes(3)) == qualifier {
			return cell.Bytes(1), cell.Bytes(6)
		}
	}
	return nil, nil
}

// checkEnabled tells a disabled table from one whose regions are moving: a region
// server answers alike for both.
func (c *Client) checkEnabled(ctx context.Context) error {
	const disabled, disabling = 1, 2
	response, err := c.callMeta(ctx, "Get", pb.Builder{}.Message(2, pb.Builder{}.String(1, c.config.Table)))
	if err != nil {
		return err
	}
	_, encoded := cellOf(response.Message(1), "state")
	if state, err := pb.Parse(encoded); err == nil && (state.Uint(1) == disabled || state.Uint(1) == disabling) {
		return lasting("it is disabled; enable it")
	}
	return nil
}

// callMeta adds the region hbase:meta to a request, and sends it to that region's server.
func (c *Client) callMeta(ctx context.Context, method string, request pb.Builder) (response pb.Message, err error) {
	if c.meta == "" {
		if c.meta, err = c.findMeta(ctx); err != nil {
			return response, err
		}
	}
	if response, err = c.call(ctx, c.meta, method, request.Message(1, regionSpecifier([]byte(metaRegion)))); err != nil {
		c.meta = ""
		return response, fmt.Errorf("read hbase:meta: %w", err)
	}
	return response, nil
}

func (c *Client) findMeta(ctx context.Context) (string, error) {
	znode := path.Join(c.config.ZnodeParent, "meta-region-server")
	data, err := c.config.ZooKeeper.Get(ctx, znode, c.config.Timeout)
	switch {
	case errors.Is(err, zookeeper.ErrNoNode):
		return "", lasting("%w; start HBase, or correct znodeParent", err)
	case err != nil:
		return "", lasting("%w; check ZooKeeper and zookeeperQuorum", err)
	}
	address, ok := parseMetaZnode(data)
	if !ok {
		return "", fmt.Errorf("znode %s does not name a region server", znode)
	}
	return address, nil
}

// parseMetaZnode reads 0xff, the length and the id of the writer, and a MetaRegionServer.
func parseMetaZnode(data []byte) (address string, ok bool) {
	if len(data) >= 5 && data[0] == 0xff {
		data = data[min(5+uint64(binary.BigEndian.Uint32(data[1:])), uint64(len(data))):]
	}
	data, ok = bytes.CutPrefix(data, []byte(pbMagic))
	meta, err := pb.Parse(data)
	if !ok || err != nil {
		return "", false
	}
	server := meta.Message(1)
	return net.JoinHostPort(servertext.OneLine(server.String(1)), strconv.FormatUint(server.Uint(2), 10)), server.String(1) != ""
}

// Verify checks that the table is online, has the family and takes writes from this
// user. It tries one region, and writes no cell.
func (c *Client) Verify(ctx context.Context) error {
	row := []byte("sluice-verify")
	return c.explain(backoff.Retry(ctx, whileTransient, func() error {
		r, err := c.locate(ctx, row)
		if err != nil {
			return err
		}
		if err = c.verifyRegion(ctx, r, row); err != nil {
			c.regions.remove(r)
		}
		return err
	}))
}

func (c *Client) verifyRegion(ctx context.Context, r *region, row []byte) error {
	call := func(method string, request pb.Builder) error {
		_, err := c.call(ctx, r.server, method, request.Message(1, regionSpecifier(r.name)))
		return err
	}
	// A server checks the family before the permission to read, which a sink does not need.
	exists := pb.Builder{}.Bytes(1, row).Message(2, pb.Builder{}.String(1, c.config.Family)).Bool(10, true)
	if err := call("Get", pb.Builder{}.Message(2, exists)); err != nil && !threw(err, "AccessDeniedException") {
		return err
	}
	// A put without cells passes the checks of any put: permission, read-only table, space quota.
	err := call("Mutate", pb.Builder{}.Message(2, c.encoder.encode(&Mutation{Row: row}, &c.config)))
	if !threw(err, "AccessDeniedException") {
		return err
	}
	// A grant on the family alone covers only a put with a cell. This one has a
	// condition that cannot hold: the cell equals a random value.
	const equal = 2
	value := pb.Builder{}.Message(1, pb.Builder{}.String(1, rand.Text()))
	condition := pb.Builder{}.Bytes(1, row).String(2, c.config.Family).Bytes(3, row).Uint(4, equal).
		Message(5, pb.Builder{}.String(1, "org.apache.hadoop.hbase.filter.BinaryComparator").Message(2, value))
	put := c.encoder.encode(&Mutation{Row: row, Cells: []Cell{{Qualifier: row}}}, &c.config)
	if call("Mutate", pb.Builder{}.Message(2, put).Message(3, condition)) == nil {
		return nil
	}
	return err
}
