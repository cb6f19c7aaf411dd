package replica

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/persistence/record"
)

// peer is the send queue for another node, shared by all Raft groups. Their actors call put, and
// one goroutine, pump, gives the frames to the network. Messages of one stream keep their order.
// Any may be dropped, since Raft repeats what is lost.
type peer struct {
	x    *Exchange
	id   uint64
	wake chan struct{} // wakes pump; it holds one signal, so none is lost while pump sends

	linked    atomic.Bool // Exchange.down has an entry for the node
	reconnect reconnect

	fragmenting sync.Mutex // taken before mu
	reassembly  reassembly

	mu      sync.Mutex // guards the fields below
	streams [2]outbox  // by Lane
	// full stops the bulk stream. It is set before each bulk frame is sent, and cleared when the network has
	// taken the frame or reports room. Set after a refusal, it could overwrite such a report, and stop
	// the stream for good.
	full  bool
	up    bool // the transport reaches the node
	known lineageOf
}

// backlogScale is how much more room a frame gets that follows a full one.
const backlogScale = 4

// outbox is what waits in a stream: frames with room for their heads.
type outbox struct {
	chunks []chunk // oldest first; only the last one takes more messages
	bytes  int     // the sum of counted over chunks
}

// chunk is a frame that waits: whole messages, or a fragment of one.
type chunk struct {
	wirebuf.Vector
	fragment bool
}

// counted is what c adds to the bytes of its outbox.
func (c *chunk) counted() int {
	if c.fragment {
		return 0
	}
	return c.Len() - headBytes
}

// put encodes m into the last frame of its stream, and reports false if the stream is full. With splice, the
// frame refers to the data of large entries instead of copying it.
func (p *peer) put(g Group, m *raftpb.Message, splice bool) bool {
	stream, size := laneOf(m), sizeOf(m)
	if size > wholeMax {
		return p.putFragments(g, m, size)
	}
	copied := size
	if splice {
		copied -= splicedBytes(m)
	}
	most, least := controlMax, ctlChunk
	if stream == Bulk {
		most, least = bulkMax, bulkChunk
	}
	p.mu.Lock()
	o := &p.streams[stream]
	// An empty stream takes a message of any size. Otherwise one above the limit could never be sent.
	if o.bytes > 0 && o.bytes+size > most {
		p.mu.Unlock()
		return false
	}
	n := len(o.chunks)
	// A frame does not grow beyond its pooled buffer: that would copy all of it under the lock.
	if n == 0 || o.chunks[n-1].fragment || o.chunks[n-1].Len()+size > chunkMax || len(o.chunks[n-1].Own)+copied > cap(o.chunks[n-1].Own) {
		if n > 0 && o.chunks[n-1].Len()+size <= chunkMax { // small messages have filled a frame
			least *= backlogScale
		}
		o.chunks = append(o.chunks, newChunk(max(headBytes+copied, least)))
		n++
	}
	frame := &o.chunks[n-1].Vector
	before := frame.Len()
	appendMessage(frame, g, m, splice)
	o.bytes += frame.Len() - before
	p.mu.Unlock()
	p.signal()
	return true
}

// newChunk has room for its head. The network returns its buffer to the pool.
func newChunk(size int) chunk {
	return chunk{Vector: wirebuf.Vector{Own: record.GetBuffer(size)[:headBytes]}}
}

// nod sends a frame without messages, unless another is queued. Its head describes this node's store, so that
// the peer can detect an old copy even while all groups are quiescent.
func (p *peer) nod() {
	p.mu.Lock()
	o := &p.streams[Control]
	if p.up && len(o.chunks) == 0 {
		o.chunks = append(o.chunks, newChunk(headBytes))
	}
	p.mu.Unlock()
	p.signal()
}

func (p *peer) signal() { task.Notify(p.wake) }

// pump sends frames until the exchange is closed.
func (p *peer) pump() {
	for {
		select {
		case <-p.wake:
		case <-p.x.stop:
			return
		}
		runtime.Gosched() // lets runnable partitions add their messages to the same frame
		for p.push() {
		}
	}
}

// push sends one frame, and reports whether there may be more. The control stream goes first: votes and
// heartbeats that waited behind records would cause elections.
func (p *peer) push() bool {
	stream, frame := p.next()
	if frame.Own == nil {
		return false
	}
	if !p.send(stream, &frame.Vector) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.streams[Bulk].unpop(frame) // only bulk frames are refused; next retries once full is cleared
		return true
	}
	p.x.figures.frames.Add(1)
	if stream == Bulk {
		p.room()
	}
	return true
}

func (p *peer) send(stream Lane, frame *wirebuf.Vector) bool {
	if n, ok := p.x.net.(VectorNetwork); ok {
		return n.SendVector(p.id, stream, *frame)
	}
	return p.x.net.Send(p.id, stream, frame.Flatten())
}

// next takes the frame to send, and writes its head. It returns an empty chunk if there is none.
func (p *peer) next() (Lane, chunk) {
	p.mu.Lock()
	defer p.mu.Unlock()
	stream, frame := Control, p.streams[Control].pop()
	if frame.Own == nil && !p.full {
		if frame = p.streams[Bulk].pop(); frame.Own != nil {
			stream, p.full = Bulk, true
		}
	}
	if frame.Own == nil {
		return stream, frame
	}
	h := head{session: p.x.session, fragment: frame.fragment}
	p.x.sign(&h, p.id)
	h.put(frame.Own)
	return stream, frame
}

// room lets the bulk stream go on.
func (p *peer) room() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.full = false
}

func (o *outbox) pop() chunk {
	if len(o.chunks) == 0 {
		return chunk{}
	}
	b := o.chunks[0]
	o.bytes -= b.counted()
	n := copy(o.chunks, o.chunks[1:])
	o.chunks[n] = chunk{}
	o.chunks = o.chunks[:n]
	return b
}

// unpop undoes a pop.
func (o *outbox) unpop(b chunk) {
	o.bytes += b.counted()
	o.chunks = slices.Insert(o.chunks, 0, b)
}

// forget drops the queued frames when the node goes down or comes up. They would hold memory during an
// outage, and be outdated after it.
func (p *peer) forget(up bool) {
	p.reassembly.drop()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.streams, p.full, p.up = [2]outbox{}, false, up
}
