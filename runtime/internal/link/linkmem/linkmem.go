// Package linkmem divides the memory budget's pool for links among those who hold records.
//
// Half of the pool is shared equally by the open buffers, and nobody waits for a share: a source
// that is slow, throttled or down cannot take another's. The other half is for batches that are
// larger than a share, and for the keys of comparisons. Clients use other pools.
package linkmem

import (
	"context"
	"hash/maphash"
	"maps"
	"math"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/membudget"
)

const (
	// shareMin is as much as each client connection may hold outside the pools.
	shareMin = 16 << 10
	// usualBatchBytes is expected of a source until it has answered: Kafka's default limit.
	usualBatchBytes = 1 << 20
	// usualExpansion is by how much records are expected to grow when they are first decoded.
	usualExpansion = 16
)

// Budget is a node's memory for all its links. It is safe for concurrent use.
type Budget struct {
	// MakeRoom is called once, before the first buffer is opened.
	MakeRoom func()
	used     sync.Once

	pool    *membudget.Pool
	buffers atomic.Int64 // that are open
}

// New returns a budget that has pool to itself.
func New(pool *membudget.Pool) *Budget { return &Budget{pool: pool, MakeRoom: func() {}} }

func (b *Budget) share() int64 {
	return max(b.pool.Limit()/2/max(b.buffers.Load(), 1), shareMin)
}

// Buffer accounts for the records of one fetch at a time. It belongs to one goroutine.
//
// A loop calls Reserve, fetches at most Limit, calls Hold, and calls Release when it is done with the
// records. A goroutine with several buffers leaves out Reserve, in which it could wait for itself.
// A nil Buffer has no Limit, and ignores Hold.
type Buffer struct {
	budget *Budget
	lease  membudget.Lease
	// The last fetch predicts the next: held is what it took, expansion times its size.
	held, expansion int64
}

// Open returns an empty buffer, which must be closed.
func (b *Budget) Open() *Buffer {
	b.used.Do(b.MakeRoom)
	b.buffers.Add(1)
	return &Buffer{budget: b, lease: b.pool.Lease(), held: usualBatchBytes, expansion: usualExpansion}
}

// ReserveShare holds a buffer's share, up to wanted bytes, for work that sizes its own reads or writes.
func (b *Budget) ReserveShare(wanted int) (bytes int, release func()) {
	buffer := b.Open()
	bytes = int(min(int64(wanted), b.share()))
	buffer.Hold(bytes, bytes)
	return bytes, buffer.Close
}

// Close gives the buffer's share to the others.
func (b *Buffer) Close() {
	b.Release()
	b.budget.buffers.Add(-1)
}

// Limit returns how many bytes to fetch, at most wanted, so that the records fit into the share.
func (b *Buffer) Limit(wanted int32) int32 {
	if b == nil {
		return wanted
	}
	return int32(min(int64(wanted), max(b.budget.share()/b.expansion, 1)))
}

// Oversized reports whether the next fetch is expected to exceed the share: a broker sends the first
// batch whole. Others may wait for such a fetch, so it should not wait for new records.
func (b *Buffer) Oversized() bool { return b.held > b.budget.share() }

// Reserve replaces what the buffer holds by room for the next fetch. It waits only if that is
// Oversized, and fails only if ctx ends.
func (b *Buffer) Reserve(ctx context.Context) error {
	if !b.Oversized() {
		b.lease.Resize(b.held)
		return nil
	}
	b.Release()
	if !b.lease.Wait(b.held, ctx.Done()) {
		return ctx.Err()
	}
	return nil
}

// Hold accounts for a fetch of so many bytes, whose records take held bytes in memory.
func (b *Buffer) Hold(fetched, held int) {
	if b == nil {
		return
	}
	b.held = int64(held)
	if fetched > 0 {
		b.expansion = int64(max((held+fetched-1)/fetched, 1))
	}
	b.lease.Resize(b.held)
}

// Release says that the records are no longer used.
func (b *Buffer) Release() { b.lease.Release() }

// SizeOf estimates the memory of decoded records.
func SizeOf(records []*kgo.Record) (bytes int) {
	for _, r := range records {
		bytes += int(unsafe.Sizeof(*r)) + len(r.Key) + len(r.Value)
		for _, h := range r.Headers {
			bytes += int(unsafe.Sizeof(h)) + len(h.Key) + len(h.Value)
		}
	}
	return bytes
}

const (
	// keyBytes is what an entry takes of a map that has just grown.
	keyBytes = 40
	// keysPerClaim is by how many keys a table grows. It gets the first claim even from a full pool.
	keysPerClaim = 32 << 10
)

// Keys maps record keys, by their hashes, to offsets. When it cannot grow, it drops half of its
// range of hashes, and the caller reads the records again for the rest: see NextPass.
// Each key belongs to exactly one pass. A Keys belongs to one goroutine.
type Keys struct {
	pool        *membudget.Pool
	lease       membudget.Lease
	seed        maphash.Seed
	first, last uint64 // the hashes of this pass, inclusive
	offsets     map[uint64]int64
	capacity    int
}

// OpenKeys returns an empty table, which must be closed.
func (b *Budget) OpenKeys() *Keys {
	return &Keys{pool: b.pool, lease: b.pool.Lease(), seed: maphash.MakeSeed(), last: math.MaxUint64, offsets: map[uint64]int64{}}
}

// ReserveKeys holds as much as a Keys could grow to now, for a table of another form.
func (b *Budget) ReserveKeys() (bytes int, release func()) {
	keys := b.OpenKeys()
	for keys.grow() {
		bytes = keys.capacity * keyBytes
	}
	return bytes, keys.Close
}

// Close gives the memory back.
func (k *Keys) Close() {
	k.offsets = nil
	k.lease.Release()
}

// Put sets the offset of a key, unless that belongs to another pass.
func (k *Keys) Put(key []byte, offset int64) {
	hash := maphash.Bytes(k.seed, key)
	if hash < k.first || hash > k.last {
		return
	}
	k.offsets[hash] = offset
	if len(k.offsets) > k.capacity && !k.grow() {
		k.last = k.first + (k.last-k.first)/2
		maps.DeleteFunc(k.offsets, func(hash uint64, _ int64) bool { return hash > k.last })
	}
}

func (k *Keys) grow() bool {
	const claim = keysPerClaim * keyBytes
	if k.capacity == 0 {
		k.lease.Resize(claim)
	} else if int64(k.capacity)*keyBytes+claim > k.pool.Limit()/2 || !k.lease.Try(claim) {
		return false
	}
	k.capacity += keysPerClaim
	return true
}

// Delete removes a key. It does nothing to a nil table.
func (k *Keys) Delete(key []byte) {
	if k.Len() > 0 {
		delete(k.offsets, maphash.Bytes(k.seed, key))
	}
}

// Len is the number of keys in this pass; 0 for a nil table.
func (k *Keys) Len() int {
	if k == nil {
		return 0
	}
	return len(k.offsets)
}

// MinOffset is the lowest offset of a table that is not empty.
func (k *Keys) MinOffset() int64 {
	lowest := int64(math.MaxInt64)
	for _, offset := range k.offsets {
		lowest = min(lowest, offset)
	}
	return lowest
}

// NextPass empties the table for the next range of hashes. It reports false if none is left, and for a nil table.
func (k *Keys) NextPass() bool {
	if k == nil || k.last == math.MaxUint64 {
		return false
	}
	width := k.last - k.first + 1 // a power of two that divides first
	k.first += width
	k.last += width
	clear(k.offsets)
	return true
}
