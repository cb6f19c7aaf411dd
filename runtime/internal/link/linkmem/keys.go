package linkmem

import (
	"hash/maphash"
	"maps"
	"math"

	"github.com/sluicehq/sluice/internal/membudget"
)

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
