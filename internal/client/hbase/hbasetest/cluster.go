// Package hbasetest is a fake HBase with its ZooKeeper, on loopback, for fast tests.
// It has one table. The tests in e2e run against the real HBase.
package hbasetest

import (
	"encoding/binary"
	"maps"
	"net"
	"net/netip"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/internal/client/zookeeper/zktest"
	"github.com/sluicehq/sluice/internal/encoding/pb"
)

// Faults are what a Cluster does wrong.
type Faults struct {
	Missing, Disabled bool   // of the table
	Family            string // the only column family; "" accepts any
	MaxValueBytes     int    // 0 is no limit
	Silent            bool   // region servers do not answer
	// Throw returns the class of an exception for a mutation, or "".
	Throw func(row, value string) string
	// LoseResponse reports whether to close the connection after applying a Multi call.
	LoseResponse func() bool
}

// Row is a row of the table. Increments are stored as in HBase.
type Row struct {
	Key     string
	Cells   map[string]string
	SkipWAL bool // of its last mutation
}

// Cluster is ZooKeeper and two region servers. Server 0 has hbase:meta.
type Cluster struct {
	ZooKeeper string // its address
	servers   [2]string

	mu      sync.Mutex
	faults  Faults
	regions []region // sorted by start
	lastID  int
	rows    []*Row // in the order of their first mutation
	byKey   map[string]*Row
	nonces  map[uint64]bool
	calls   map[string]int
}

type region struct {
	start, end string
	id, server int
}

// Start runs a cluster until the test ends.
func Start(t testing.TB) *Cluster {
	c := &Cluster{regions: []region{{}}, byKey: map[string]*Row{}, nonces: map[uint64]bool{}, calls: map[string]int{}}
	for i := range c.servers {
		c.servers[i] = listen(t, func(conn net.Conn) { c.serveRegions(conn, i) })
	}
	zooKeeper := zktest.Start(t)
	zooKeeper.Set("/hbase/meta-region-server", string(metaZnode(c.servers[0])))
	c.ZooKeeper = zooKeeper.Addr
	return c
}

// metaZnode says that the server at address has hbase:meta.
func metaZnode(address string) []byte {
	server := pb.Builder{}.String(1, "127.0.0.1").Uint(2, uint64(netip.MustParseAddrPort(address).Port()))
	return pb.Builder(append(appendFrame([]byte{0xff}, []byte("master")), "PBUF"...)).Message(1, server)
}

func listen(t testing.TB, serve func(net.Conn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			defer func() { _ = conn.Close() }()
			running.Go(func() {
				serve(conn)
				_ = conn.Close()
			})
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return listener.Addr().String()
}

// SetFaults replaces the faults. Their functions are called under the cluster's lock.
func (c *Cluster) SetFaults(f Faults) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = f
}

// Split replaces the regions by new ones that begin at "" and at the sorted keys, on
// alternating servers.
func (c *Cluster) Split(keys ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.regions = nil
	start := ""
	for i, end := range append(keys, "") {
		c.lastID++
		c.regions, start = append(c.regions, region{start, end, c.lastID, i % 2}), end
	}
}

// Move gives each region to the other server.
func (c *Cluster) Move() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i := range c.regions {
		c.regions[i].server ^= 1
	}
}

// Rows returns the table in the order in which its rows were first written.
func (c *Cluster) Rows() []Row {
	c.mu.Lock()
	defer c.mu.Unlock()
	rows := make([]Row, len(c.rows))
	for i, row := range c.rows {
		rows[i] = Row{row.Key, maps.Clone(row.Cells), row.SkipWAL}
	}
	return rows
}

// Calls counts the calls of an RPC method, or with "increment" the increments applied.
func (c *Cluster) Calls(method string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls[method]
}

func appendFrame(dst, payload []byte) []byte {
	return append(binary.BigEndian.AppendUint32(dst, uint32(len(payload))), payload...)
}
