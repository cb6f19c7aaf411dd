package partitionlog

import (
	"cmp"
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/record"
)

// packedProducers holds producers without an open transaction, delta-encoded: about 8 bytes
// for one that sent one batch. Nothing is lost, so replicas may differ in what they pack.
// The encoding exists only in memory.
type packedProducers struct {
	blocks []packedBlock // by id
	count  int
	bytes  int64
}

// packedBlock is up to blockProducers producers in the order of their ids. It is never empty.
type packedBlock struct {
	lastID int64
	oldest int64 // the lowest lastTime
	data   []byte
}

const (
	blockProducers = 64
	blockBytes     = 48 // of a packedBlock, with its share of the slice's spare room
	// packedHasEpochs is set beside the count of batches unless the epoch is 0 and there was no marker.
	packedHasEpochs = 0x80
)

// unpacked is room for a block and for what put adds to it at a time.
var unpacked = sync.Pool{New: func() any { return new([3 * blockProducers]producer) }}

func packBlock(list []producer) packedBlock {
	var buf [blockProducers * 16]byte
	b, block := buf[:0], packedBlock{oldest: list[0].lastTime}
	var lastTime int64
	var base record.Offset
	for i := range list {
		p := &list[i]
		if p.epoch == 0 && p.coordinatorEpoch == -1 && p.lastMarker == -1 {
			b = append(b, p.count)
		} else {
			b = append(b, p.count|packedHasEpochs)
			b = appendVarints(b, int64(p.epoch), int64(p.coordinatorEpoch), int64(p.lastMarker))
		}
		b = appendVarints(b, p.id-block.lastID, p.lastTime-lastTime)
		block.lastID, lastTime, block.oldest = p.id, p.lastTime, min(block.oldest, p.lastTime)
		var seq int32
		for _, r := range p.batches[:p.count] {
			b = appendVarints(b, int64(r.FirstSeq-seq), int64(r.LastSeq-r.FirstSeq), int64(r.Base-base), lastTime-r.Time)
			seq, base = r.LastSeq, r.Base
		}
	}
	block.data = slices.Clone(b)
	return block
}

func appendVarints(b []byte, values ...int64) []byte {
	for _, v := range values {
		b = binary.AppendVarint(b, v)
	}
	return b
}

// unpack appends the producers of b to list.
func (b *packedBlock) unpack(list []producer) []producer {
	var id, lastTime int64
	var base record.Offset
	for r := binread.New(b.data); r.Len() > 0; {
		p, head := newProducer(0, 0), r.Uint8()
		if head&packedHasEpochs != 0 {
			p.epoch, p.coordinatorEpoch, p.lastMarker = int16(r.Varint()), int32(r.Varint()), record.Offset(r.Varint())
		}
		id += r.Varint()
		lastTime += r.Varint()
		p.id, p.lastTime, p.count = id, lastTime, head&^packedHasEpochs
		var seq int32
		for i := range p.count {
			first := seq + int32(r.Varint())
			seq = first + int32(r.Varint())
			base += record.Offset(r.Varint())
			p.batches[i] = SequenceRange{FirstSeq: first, LastSeq: seq, Base: base, Time: lastTime - r.Varint()}
		}
		list = append(list, p)
	}
	return list
}

// search is the first block that ends at id or later.
func (x *packedProducers) search(id int64) int {
	return sort.Search(len(x.blocks), func(i int) bool { return x.blocks[i].lastID >= id })
}

// find returns a copy of a producer, or nil.
func (x *packedProducers) find(id int64) *producer {
	i := x.search(id)
	if i == len(x.blocks) {
		return nil
	}
	scratch := unpacked.Get().(*[3 * blockProducers]producer)
	defer unpacked.Put(scratch)
	list := x.blocks[i].unpack(scratch[:0])
	for n := range list {
		if list[n].id == id {
			return new(list[n])
		}
	}
	return nil
}

// take is find, and removes the producer.
func (x *packedProducers) take(id int64) *producer {
	p := x.find(id)
	if p != nil {
		x.rewrite(x.search(id), func(list []producer) []producer {
			return slices.DeleteFunc(list, func(p producer) bool { return p.id == id })
		})
	}
	return p
}

// put adds producers that x does not have. They come in the order of their ids.
func (x *packedProducers) put(add []*producer) {
	for len(add) > 0 {
		i, n := min(x.search(add[0].id), max(len(x.blocks)-1, 0)), min(len(add), 2*blockProducers)
		if i < len(x.blocks)-1 {
			n = sort.Search(n, func(k int) bool { return add[k].id > x.blocks[i].lastID })
		}
		x.rewrite(i, func(list []producer) []producer {
			for _, p := range add[:n] {
				list = append(list, *p)
			}
			slices.SortFunc(list, func(a, b producer) int { return cmp.Compare(a.id, b.id) })
			return list
		})
		add = add[n:]
	}
}

// rewrite replaces the producers of block i, which may be one past the last, by what change makes of them.
func (x *packedProducers) rewrite(i int, change func([]producer) []producer) {
	scratch := unpacked.Get().(*[3 * blockProducers]producer)
	defer unpacked.Put(scratch)
	list, end := scratch[:0], min(i+1, len(x.blocks))
	if i < end {
		list = x.blocks[i].unpack(list)
		x.bytes -= int64(blockBytes + cap(x.blocks[i].data))
	}
	x.count -= len(list)
	list = change(list)
	x.count += len(list)
	var blocks []packedBlock
	for parts := (len(list) + blockProducers - 1) / blockProducers; parts > 0; parts-- {
		n := len(list) / parts // equal parts, so that inserts leave no tiny blocks
		b := packBlock(list[:n])
		x.bytes += int64(blockBytes + cap(b.data))
		blocks, list = append(blocks, b), list[n:]
	}
	x.blocks = slices.Replace(x.blocks, i, end, blocks...)
}

// each visits the producers by id. Each is valid during its visit.
func (x *packedProducers) each(visit func(*producer)) {
	var list []producer
	for _, b := range x.blocks {
		list = b.unpack(list[:0])
		for n := range list {
			visit(&list[n])
		}
	}
}
