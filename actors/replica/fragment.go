package replica

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"sync"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
)

// A message that is too large for one frame is sent in several, which the network paces like any
// others. After its head, each has a random id of the message (u64), the message's size and the
// fragment's position in it (u32 each), and the bytes. If one is lost, Raft repeats the message.

const (
	// wholeMax is the largest message that is not fragmented. The transport takes frames of 32 MiB.
	wholeMax      = 31<<20 + 512<<10
	fragmentBytes = chunkMax
	// fragmentedMax is what the length of a message can express.
	fragmentedMax = 1 << 28
)

// putFragments is put for a large message. One may wait at a time, and the others keep their room.
func (p *peer) putFragments(g Group, m *raftpb.Message, size int) bool {
	if size > fragmentedMax || !p.fragmenting.TryLock() {
		return false
	}
	defer p.fragmenting.Unlock()
	if p.hasFragments() {
		return false
	}
	fragments := fragmentsOf(g, m, size) // slow, so not under the lock that heartbeats need
	p.mu.Lock()
	o := &p.streams[Bulk]
	o.chunks = append(o.chunks, fragments...)
	p.mu.Unlock()
	p.signal()
	return true
}

func (p *peer) hasFragments() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.ContainsFunc(p.streams[Bulk].chunks, func(c chunk) bool { return c.fragment })
}

func fragmentsOf(g Group, m *raftpb.Message, size int) (list []chunk) {
	whole := wirebuf.Vector{Own: make([]byte, 0, size)}
	appendMessage(&whole, g, m, false)
	id := rand.Uint64()
	for part := range slices.Chunk(whole.Own, fragmentBytes) {
		c := newChunk(ctlChunk)
		c.fragment = true
		c.Own = binary.BigEndian.AppendUint64(c.Own, id)
		c.Own = binary.BigEndian.AppendUint32(c.Own, uint32(whole.Len()))
		c.Own = binary.BigEndian.AppendUint32(c.Own, uint32(len(list)*fragmentBytes))
		c.Splice(part)
		list = append(list, c)
	}
	return list
}

// reassembly is the message of which a peer's fragments are arriving. buf has its first bytes, without a gap.
type reassembly struct {
	mu   sync.Mutex
	id   uint64
	size int
	buf  []byte
}

// add takes what follows the head of a fragment, and returns the message once that is complete.
func (a *reassembly) add(fragment []byte) (message []byte, err error) {
	r := binread.New(fragment)
	id, size, at := r.Uint64(), int(r.Uint32()), int(r.Uint32())
	part := r.Rest()
	if r.Failed() || size > fragmentedMax || at+len(part) > size {
		return nil, errFrame
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if at == 0 && id != a.id {
		a.id, a.size, a.buf = id, size, nil
	}
	if id != a.id || size != a.size || at < len(a.buf) { // of another message, or repeated
		return nil, nil
	}
	if at > len(a.buf) { // a fragment was lost, and Raft will send the whole message again
		a.id, a.buf = 0, nil
		return nil, nil
	}
	if end := at + len(part); end > cap(a.buf) { // grow with what has arrived: a wrong size must not allocate 256 MiB
		a.buf = append(make([]byte, 0, min(4*end, size)), a.buf...)
	}
	a.buf = append(a.buf, part...)
	if len(a.buf) == size {
		message, a.buf = a.buf, nil
	}
	return message, nil
}

// drop frees a message that will not be completed.
func (a *reassembly) drop() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.id, a.buf = 0, nil
}
