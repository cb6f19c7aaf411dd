package broker

import (
	"sync"
	"sync/atomic"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence"
)

// refillShare is the percentage of the room that refills may book. The rest is for what the
// partitions get meanwhile.
const refillShare = 90

// refillRoom implements partition.RefillRoom. The bytes that refills have yet to copy never exceed
// the room that there was when the last one began.
type refillRoom struct {
	exhausted atomic.Bool

	mu        sync.Mutex
	available int64                   // as last measured, less the reservations
	reserved  map[partition.Ref]int64 // the sizes that replicas will grow to
}

// measured takes the room of the usable disks. copied says how much a refill has stored so far.
func (r *refillRoom) measured(room int64, copied func(partition.Ref) int64) {
	r.exhausted.Store(room <= 0)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.available = room * refillShare / 100
	for ref, bytes := range r.reserved {
		r.available -= max(bytes-copied(ref), 0)
	}
}

// refilledBytes is 0 until the replica has opened its new log.
func refilledBytes(r partition.Ref) int64 {
	if r.Offline() != nil {
		return 0
	}
	return r.Size()
}

func (r *refillRoom) Available() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(r.available, 0)
}

func (r *refillRoom) Reserve(ref partition.Ref, bytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if bytes > r.available {
		return false
	}
	if r.reserved == nil {
		r.reserved = map[partition.Ref]int64{}
	}
	r.reserved[ref] = bytes
	r.available -= bytes
	return true
}

func (r *refillRoom) Release(ref partition.Ref) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.reserved, ref)
}

func (r *refillRoom) Exhausted() bool { return r.exhausted.Load() }

// capacity is the sum of several volumes, in bytes.
type capacity struct{ size, free, room int64 }

// capacityOf counts each volume once, and only if it takes segments: it works, and is not being drained.
func capacityOf(disks []persistence.DiskInfo) (sum capacity) {
	counted := map[uint64]bool{}
	for _, d := range disks {
		if d.Offline != "" || d.ReadOnly || d.Draining || counted[d.Device] {
			continue
		}
		counted[d.Device] = true
		sum.size += d.Size
		sum.free += d.Free
		if !d.Full {
			sum.room += d.Room
		}
	}
	return sum
}

// dataCapacity is what the data disks add to the volume of the main disk.
func dataCapacity(store *persistence.Store) capacity {
	disks := store.Disks()
	all, main := capacityOf(disks), capacityOf(disks[:1])
	return capacity{all.size - main.size, all.free - main.free, all.room - main.room}
}
