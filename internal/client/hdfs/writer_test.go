package hdfs

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/task"
)

// fakeCluster holds one file. The first DataNode of a pipeline acts for all of them.
type fakeCluster struct {
	t     *testing.T
	nodes []net.Listener

	mu       sync.Mutex
	blocks   []*fakeBlock
	dead     []bool
	packets  int
	onPacket func(n int) // under mu, before packet n is acknowledged
}

type fakeBlock struct {
	data      []byte
	synced    int
	stamp     uint64 // of the replicas
	recorded  uint64 // the stamp that the NameNode has
	finalized bool
}

func startCluster(t *testing.T) (*fakeCluster, *Client) {
	f := &fakeCluster{t: t, dead: make([]bool, 3), onPacket: func(int) {}}
	f.mu.Lock()
	defer f.mu.Unlock()
	for i := range f.dead {
		f.nodes = append(f.nodes, listen(t, func(conn net.Conn) { f.serveDataNode(i, conn) }))
	}
	c := clientOf(t, time.Minute, startNameNode(t, func(conn net.Conn, r request) {
		body, _, _ := pb.ParseDelimited([]byte(r.body))
		f.mu.Lock()
		defer f.mu.Unlock()
		if reply, ok := f.answer(r.method, body); ok {
			_, _ = conn.Write(frame(pb.Builder{}.Int(1, r.callID).Uint(2, rpcSuccess), reply))
		} else {
			throw("IOException", "could only be written to 0 of the 1 minReplication nodes")(conn, r)
		}
	}))
	c.cfg.BlockSize = 8 * chunkSize
	return f, c
}

func (f *fakeCluster) kill(node int) {
	f.dead[node] = true
	_ = f.nodes[node].Close()
}

func (f *fakeCluster) port(node int) uint64 { return uint64(f.nodes[node].Addr().(*net.TCPAddr).Port) }

func (f *fakeCluster) nodesOf(infos []pb.Message) (nodes []int) {
	for _, info := range infos {
		nodes = append(nodes, int(info.Message(1).Uint(5)))
	}
	return nodes
}

func (f *fakeCluster) answer(method string, r pb.Message) (reply pb.Builder, ok bool) {
	located := func(id int, stamp uint64) pb.Builder {
		return pb.Builder{}.Message(1, (&block{id: uint64(id), stamp: stamp}).extended())
	}
	last := len(f.blocks) - 1
	if (method == "addBlock" || method == "complete") && last >= 0 {
		if b, said := f.blocks[last], r.Message(3); !b.finalized || said.Int(4) != int64(len(b.data)) || said.Uint(3) != b.stamp || b.recorded != b.stamp {
			f.t.Errorf("%s commits %d bytes with stamp %d; the block has %d, stamps %d and %d, finalized %v", method, said.Int(4), said.Uint(3), len(b.data), b.stamp, b.recorded, b.finalized)
		}
	}
	switch method {
	case "addBlock":
		excluded, b := f.nodesOf(r.Messages(4)), located(last+1, 1)
		if len(excluded) == len(f.nodes) {
			return nil, false
		}
		for i := range f.nodes { // the dead ones too, as a real NameNode does
			if !slices.Contains(excluded, i) {
				b = b.Message(3, pb.Builder{}.Message(1, pb.Builder{}.String(1, "127.0.0.1").Uint(4, f.port(i)).Uint(5, uint64(i))))
			}
		}
		f.blocks = append(f.blocks, &fakeBlock{stamp: 1, recorded: 1})
		return reply.Message(1, b), true
	case "abandonBlock":
		f.blocks = f.blocks[:last]
	case "updateBlockForPipeline":
		return reply.Message(1, located(last, f.blocks[last].stamp+1)), true
	case "updatePipeline":
		f.blocks[last].recorded = r.Message(3).Uint(3)
	case "complete":
		return reply.Bool(1, true), true
	}
	return nil, true
}

func (f *fakeCluster) serveDataNode(self int, conn net.Conn) {
	in := bufio.NewReader(conn)
	var op [3]byte
	_, _ = io.ReadFull(in, op[:])
	r, err := readDelimited(in)
	if err != nil || op[2] != opWriteBlock {
		return // a probe
	}
	chain := append([]int{self}, f.nodesOf(r.Messages(2))...)
	b, response := f.join(chain, r)
	for reply := response; ; {
		if _, err := conn.Write(reply.Delimited(nil)); err != nil || b == nil {
			return
		}
		var lengths [6]byte
		if _, err := io.ReadFull(in, lengths[:]); err != nil {
			return
		}
		headerSize := int(binary.BigEndian.Uint16(lengths[4:]))
		body := make([]byte, headerSize+int(binary.BigEndian.Uint32(lengths[:]))-4)
		if _, err := io.ReadFull(in, body); err != nil {
			return
		}
		header, _ := pb.Parse(body[:headerSize])
		if reply = f.receive(chain, b, header, body[len(body)-int(header.Int(4)):]); reply == nil {
			return
		}
	}
}

func (f *fakeCluster) join(chain []int, r pb.Message) (*fakeBlock, pb.Builder) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if i := slices.IndexFunc(chain, func(node int) bool { return f.dead[node] }); i >= 0 {
		return nil, pb.Builder{}.Uint(1, 1).String(2, f.nodes[chain[i]].Addr().String())
	}
	b := f.blocks[r.Message(1).Message(1).Message(1).Uint(2)]
	if stage, size := r.Uint(4), int64(len(b.data)); stage != stageCreate {
		if size < r.Int(6) || size > r.Int(7) || b.finalized && stage != stageCloseRecovery {
			f.t.Errorf("recovery in stage %d of %d to %d bytes; the block has %d, finalized %v", stage, r.Int(6), r.Int(7), size, b.finalized)
		}
		b.stamp, b.finalized = r.Uint(8), stage == stageCloseRecovery
	}
	return b, pb.Builder{}.Uint(1, statusSuccess)
}

// receive returns the ack of a packet, or nil to drop the connection.
func (f *fakeCluster) receive(chain []int, b *fakeBlock, header pb.Message, data []byte) pb.Builder {
	f.mu.Lock()
	defer f.mu.Unlock()
	if slices.ContainsFunc(chain, func(node int) bool { return f.dead[node] }) {
		return nil
	}
	if offset := int(header.Int(1)); offset > len(b.data) || len(data) > 0 && offset%chunkSize != 0 {
		f.t.Errorf("a packet at %d for a block of %d bytes", offset, len(b.data))
	} else if offset+len(data) > len(b.data) {
		b.data = append(b.data[:offset], data...)
	}
	b.finalized = header.Bool(3)
	f.packets++
	f.onPacket(f.packets)
	ack := pb.Builder{}.Sint(1, header.Int(2))
	for i, node := range chain {
		if f.dead[node] && i == 0 {
			return nil
		} else if f.dead[node] {
			return ack.Uint(2, 1)
		}
		ack = ack.Uint(2, statusSuccess)
	}
	if header.Bool(5) {
		b.synced = len(b.data)
	}
	return ack
}

// durable is what the file would hold after a power cut.
func (f *fakeCluster) durable() (content []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.blocks {
		if content = append(content, b.data[:b.synced]...); b.synced < len(b.data) {
			break
		}
	}
	return content
}

func TestADataNodeMayDieAtAnyPacket(t *testing.T) {
	content := make([]byte, 10_000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	for victim := range 3 {
		for at, killed := 1, true; killed && !t.Failed(); at++ {
			t.Run(fmt.Sprintf("node %d at packet %d", victim, at), func(t *testing.T) {
				f, c := startCluster(t)
				f.onPacket = func(n int) {
					if n == at {
						f.kill(victim)
					}
				}
				writeInPieces(t, f, c, content)
				f.mu.Lock()
				defer f.mu.Unlock()
				if killed = f.dead[victim]; killed && len(c.excluded.list()) != 1 {
					t.Errorf("excluded %v, want only the dead DataNode", c.excluded.list())
				}
			})
		}
	}
}

func writeInPieces(t *testing.T, f *fakeCluster, c *Client, content []byte) {
	ctx := t.Context()
	w, err := c.Create(ctx, "/f")
	if err != nil {
		t.Fatal(err)
	}
	for size := 0; size < len(content); {
		end := min(size+1300, len(content))
		err := w.Write(ctx, content[size:end])
		if size = end; size%3 == 0 {
			err = errors.Join(err, w.Flush(ctx))
		} else if size%3 == 1 {
			err = errors.Join(err, w.Sync(ctx, int64(size)))
			if got := f.durable(); !bytes.Equal(got, content[:size]) {
				t.Errorf("after a sync of %d bytes, %d are durable or they differ", size, len(got))
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(ctx); err != nil || !bytes.Equal(f.durable(), content) || c.buffers.held.Load() != 0 {
		t.Errorf("close: %v; %d of %d bytes are durable, and %d are held in buffers", err, len(f.durable()), len(content), c.buffers.held.Load())
	}
}

func TestWithoutDataNodesOnlyWhatWasSyncedCounts(t *testing.T) {
	f, c := startCluster(t)
	ctx := t.Context()
	w, err := c.Create(ctx, "/f")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Write(ctx, []byte("synced")), w.Sync(ctx, 6)); err != nil || c.buffers.held.Load() != 0 {
		t.Fatalf("sync: %v; the idle file holds %d bytes", err, c.buffers.held.Load())
	}
	f.mu.Lock()
	for node := range f.nodes {
		f.kill(node)
	}
	f.mu.Unlock()
	if err := errors.Join(w.Write(ctx, []byte("lost")), w.Sync(ctx, 10)); err == nil || c.buffers.held.Load() != 0 {
		t.Errorf("sync without DataNodes: %v; %d bytes are held", err, c.buffers.held.Load())
	}
	if err := w.Sync(ctx, 6); err != nil {
		t.Errorf("sync of what is durable: %v", err)
	}
}

func TestRewindDropsOnlyUnsentBytes(t *testing.T) {
	f, c := startCluster(t)
	ctx := t.Context()
	w, err := c.Create(ctx, "/f")
	if err != nil {
		t.Fatal(err)
	}
	err = errors.Join(w.Write(ctx, []byte("sent,")), w.Flush(ctx), w.Write(ctx, []byte("kept,dropped")))
	if w.Rewind(4) || !w.Rewind(10) {
		t.Error("Rewind does not tell sent bytes from unsent ones")
	}
	if err := errors.Join(err, w.Close(ctx)); err != nil || string(f.durable()) != "sent,kept," {
		t.Errorf("got %q, %v", f.durable(), err)
	}
}

func TestAPanicWhileReadingAcksFailsTheFileAndExcludesNoDataNode(t *testing.T) {
	_, c := startCluster(t)
	ctx := t.Context()
	w, err := c.Create(ctx, "/f")
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(w.Write(ctx, []byte("synced")), w.Sync(ctx, 6)); err != nil {
		t.Fatal(err)
	}
	w.last.pipe.conn.in = nil
	err = errors.Join(w.Write(ctx, []byte("lost")), w.Sync(ctx, 10))
	if _, panicked := errors.AsType[*task.Failure](err); !panicked || c.Excluded() != 0 {
		t.Errorf("got %v with %d DataNodes excluded, want the panic and none", err, c.Excluded())
	}
}
