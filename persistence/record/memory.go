package record

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"time"
)

// memory is the buffer of a slab, shared by its subsets.
type memory struct {
	buf []byte
	// old are the buffers that buf has outgrown. They live as long as buf, so
	// that a body somebody looked at before the slab grew stays what it was.
	old  [][]byte
	refs atomic.Int32
}

// Buffers come in powers of two from 512 bytes to 32 MiB; larger ones are left to
// the garbage collector.
const (
	classMin = 9  // 512 bytes
	classMax = 25 // 32 MiB
	poolMax  = 22 // 4 MiB: the largest in a sync.Pool
)

var (
	slabs    = sync.Pool{New: func() any { return new(Slab) }}
	memories = sync.Pool{New: func() any { return new(memory) }}
	buffers  [poolMax + 1]sync.Pool // of *[]byte
	handles  = sync.Pool{New: func() any { return new([]byte) }}
)

func classFor(size int) int {
	return max(classMin, bits.Len(uint(max(size, 1)-1)))
}

func newMemory(buf []byte) *memory {
	m := memories.Get().(*memory)
	m.refs.Store(1)
	m.buf = buf
	return m
}

func (m *memory) retain() { m.refs.Add(1) }

func (m *memory) release() {
	if m.refs.Add(-1) != 0 {
		return
	}
	PutBuffer(m.buf)
	for i, b := range m.old {
		PutBuffer(b)
		m.old[i] = nil
	}
	m.buf, m.old = nil, m.old[:0]
	memories.Put(m)
}

// fit moves what is there to a smaller buffer when most of this one is empty.
func (m *memory) fit() {
	if m.refs.Load() > 1 || 1<<classFor(len(m.buf)) > cap(m.buf)/4 {
		return
	}
	larger := m.buf
	m.buf = append(GetBuffer(len(larger)), larger...)
	PutBuffer(larger)
	for i, b := range m.old {
		PutBuffer(b)
		m.old[i] = nil
	}
	m.old = m.old[:0]
}

func (m *memory) append(b []byte) {
	m.grow(len(b))
	m.buf = append(m.buf, b...)
}

// grow makes room for n more bytes. Positions stay, addresses change.
func (m *memory) grow(n int) {
	if cap(m.buf)-len(m.buf) >= n {
		return
	}
	if len(m.buf)+n > math.MaxUint32 {
		panic("record: a slab cannot hold more than 4 GiB")
	}
	bigger := GetBuffer(max(len(m.buf)+n, 2*cap(m.buf)))
	bigger = append(bigger, m.buf...)
	m.old = append(m.old, m.buf)
	m.buf = bigger
}

// kept are the large buffers that nobody uses. The collector empties a
// sync.Pool, and a node that moves much and holds little collects often; fresh
// pages then cost more than all the rest. What was not needed for a while goes.
type kept struct {
	mu    sync.Mutex
	free  [classMax + 1][][]byte // the last one given back is the first to be used again
	spare [classMax + 1]int      // the fewest in free since swept
	bytes int
	swept time.Time
	// forgone is what LimitIdleBuffers has taken off keptMax.
	forgone int
}

const (
	keptMin   = 16        // 64 KiB
	keptMax   = 128 << 20 // bytes: the frames that one connection may have on their way, in buffers of up to twice their size
	keptSpare = 10 * time.Second
)

var large kept

// LimitIdleBuffers keeps at most so many bytes of unused buffers for GetBuffer in
// this process; never more than 128 MiB, the default.
func LimitIdleBuffers(bytes int64) {
	large.mu.Lock()
	defer large.mu.Unlock()
	large.forgone = int(max(0, keptMax-bytes))
}

// SweepIdleBuffers drops the unused buffers that nobody has needed since the last sweep, and
// returns their size. Without it buffers are swept only as others come back.
func SweepIdleBuffers() (bytes int64) {
	large.mu.Lock()
	defer large.mu.Unlock()
	before := large.bytes
	large.sweep()
	large.swept = time.Now()
	return int64(before - large.bytes)
}

func (k *kept) get(class int) []byte {
	k.mu.Lock()
	defer k.mu.Unlock()
	n := len(k.free[class])
	if n == 0 {
		return nil
	}
	b := k.take(class, n-1)
	k.spare[class] = min(k.spare[class], n-1)
	return b
}

// take takes number i out.
func (k *kept) take(class, i int) []byte {
	list := k.free[class]
	b := list[i]
	copy(list[i:], list[i+1:])
	list[len(list)-1] = nil
	k.free[class] = list[:len(list)-1]
	k.bytes -= cap(b)
	return b
}

func (k *kept) put(class int, b []byte, now time.Time) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if now.Sub(k.swept) > keptSpare {
		k.sweep()
		k.swept = now
	}
	if k.bytes+cap(b) > keptMax-k.forgone {
		return false
	}
	k.free[class] = append(k.free[class], b[:0])
	k.bytes += cap(b)
	return true
}

// sweep lets go of those that nobody has needed since the last time.
func (k *kept) sweep() {
	for class := range k.free {
		for range min(k.spare[class], len(k.free[class])) {
			k.take(class, 0)
		}
		k.spare[class] = len(k.free[class])
	}
}

// GetBuffer returns an empty buffer with room for size bytes, pooled by size
// class: fresh pages cost more than the copy into them.
func GetBuffer(size int) []byte {
	class := classFor(size)
	if class > classMax {
		return make([]byte, 0, size)
	}
	if class >= keptMin {
		if b := large.get(class); b != nil {
			return b
		}
	}
	if class > poolMax {
		return make([]byte, 0, 1<<class)
	}
	if h, ok := buffers[class].Get().(*[]byte); ok {
		b := *h
		*h = nil
		handles.Put(h)
		return b[:0]
	}
	return make([]byte, 0, 1<<class)
}

// PutBuffer gives a buffer of GetBuffer back. Nobody may use it afterwards.
// Buffers of other origin and those that outgrew the classes go to the garbage
// collector.
func PutBuffer(b []byte) {
	class := classFor(cap(b))
	if class > classMax || cap(b) != 1<<class {
		return
	}
	if class >= keptMin && large.put(class, b, time.Now()) || class > poolMax {
		return
	}
	h := handles.Get().(*[]byte)
	*h = b[:0]
	buffers[class].Put(h)
}
