package datafile

import (
	"iter"
	"maps"
	"math/bits"
	"slices"
)

// blockBits is the number of positions in a block of a Positions.
const blockBits = 1024

// Positions is a set of the rows of a file. It has a bit for each, in blocks that exist only where one is set.
// The zero value is empty, and so is nil.
type Positions struct {
	blocks map[int64]*[blockBits / 64]uint64
	count  int64
}

// Add takes a position that is not negative.
func (p *Positions) Add(position int64) {
	block := p.blocks[position/blockBits]
	if block == nil {
		if p.blocks == nil {
			p.blocks = map[int64]*[blockBits / 64]uint64{}
		}
		block = new([blockBits / 64]uint64)
		p.blocks[position/blockBits] = block
	}
	word, bit := &block[position%blockBits/64], uint64(1)<<(position%64)
	if *word&bit == 0 {
		*word |= bit
		p.count++
	}
}

// Has reports whether the position was added.
func (p *Positions) Has(position int64) bool {
	if p == nil || position < 0 {
		return false
	}
	block := p.blocks[position/blockBits]
	return block != nil && block[position%blockBits/64]>>(position%64)&1 == 1
}

// Len is the number of positions.
func (p *Positions) Len() int64 {
	if p == nil {
		return 0
	}
	return p.count
}

// All yields the positions in ascending order.
func (p *Positions) All() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		if p == nil {
			return
		}
		for _, number := range slices.Sorted(maps.Keys(p.blocks)) {
			for i, word := range p.blocks[number] {
				for ; word != 0; word &= word - 1 {
					if !yield(number*blockBits + int64(i*64+bits.TrailingZeros64(word))) {
						return
					}
				}
			}
		}
	}
}
