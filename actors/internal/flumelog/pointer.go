package flumelog

import "math/bits"

// pointer names a put record: its log's id, then its offset.
type pointer uint64

func pointerTo(id uint32, offset int64) pointer { return pointer(id)<<32 | pointer(uint32(offset)) }

func (p pointer) log() uint32   { return uint32(p >> 32) }
func (p pointer) offset() int64 { return int64(uint32(p)) }

// slotBytes is less than any put record has, so no two begin in one slot.
const slotBytes = 32

func (p pointer) slot() int { return int(p.offset() / slotBytes) }

// slotSet is a set of one log's put records, in a 256th of the log's size.
type slotSet []uint64

func (s *slotSet) add(slot int) {
	if grow := slot/64 + 1 - len(*s); grow > 0 {
		*s = append(*s, make([]uint64, grow)...)
	}
	(*s)[slot/64] |= 1 << (slot % 64)
}

func (s slotSet) has(slot int) bool { return slot/64 < len(s) && s[slot/64]&(1<<(slot%64)) != 0 }

func (s slotSet) remove(slot int) { s[slot/64] &^= 1 << (slot % 64) }

// between returns the members in [from, to), ascending.
func (s slotSet) between(from, to int) (slots []int) {
	for i := from / 64; i < len(s) && i*64 < to; i++ {
		for word := s[i]; word != 0; word &= word - 1 {
			if slot := i*64 + bits.TrailingZeros64(word); slot >= from && slot < to {
				slots = append(slots, slot)
			}
		}
	}
	return slots
}
