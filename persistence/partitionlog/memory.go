package partitionlog

import (
	"cmp"
	"maps"
	"slices"
)

const (
	// producerBytes is what a producer takes unpacked, with its entry in the map.
	producerBytes = 220
	// unpackedBytesMax is from where on a State packs producers by itself.
	unpackedBytesMax = 1 << 20
)

// ProducerBytes is the memory that the committed producers take.
func (s *State) ProducerBytes() int64 {
	n := int64(len(s.producers))*producerBytes + s.packed.bytes
	if s.behind != nil {
		n += s.behind.ProducerBytes()
	}
	return n
}

// ProducerCount is the number of committed producers.
func (s *State) ProducerCount() int { return len(s.producers) + s.packed.count }

// Knows reports whether a batch of the producer is remembered or on its way.
func (s *State) Knows(id int64) bool { return s.newest(id) != nil }

// PackAbove packs the producers if those that could be take more than so many bytes. That
// changes no answer; the next batch of a packed producer takes some microseconds longer.
func (s *State) PackAbove(bytes int64) {
	if s.packable == 0 || int64(s.packable)*producerBytes <= bytes {
		return
	}
	s.packable = 0
	var idle []*producer
	rest := map[int64]*producer{} // a map does not shrink
	for id, p := range s.producers {
		if s.inUse(p) {
			rest[id] = p
		} else {
			idle = append(idle, p)
		}
	}
	slices.SortFunc(idle, byID)
	s.packed.put(idle)
	s.producers = rest
}

// inUse says that p may neither be packed nor expire. A sink's channel may stand still for months.
func (s *State) inUse(p *producer) bool {
	return p.txnFirst >= 0 || s.proposed[p.id] != nil || IsFeeder(p.id)
}

func byID(a, b *producer) int { return cmp.Compare(a.id, b.id) }

// committed is a committed producer, or nil. It is a copy if the producer is packed.
func (s *State) committed(id int64) *producer {
	if p := s.producers[id]; p != nil {
		return p
	}
	return s.packed.find(id)
}

// add takes in a producer that s does not have.
func (s *State) add(p *producer) {
	s.PackAbove(unpackedBytesMax)
	s.producers[p.id] = p
	s.packable++
}

// eachProducer visits the committed producers by id.
func (s *State) eachProducer(visit func(*producer)) {
	rest := slices.SortedFunc(maps.Values(s.producers), byID)
	s.packed.each(func(p *producer) {
		for ; len(rest) > 0 && rest[0].id < p.id; rest = rest[1:] {
			visit(rest[0])
		}
		visit(p)
	})
	for _, p := range rest {
		visit(p)
	}
}

// NewestProducers is Producers, but of more than limit it returns only that many with the
// highest ids, and all with an open transaction.
func (s *State) NewestProducers(limit int) []Producer {
	list, skip := make([]Producer, 0, min(limit, s.ProducerCount())), s.ProducerCount()-limit
	s.eachProducer(func(p *producer) {
		if skip--; skip < 0 || p.txnFirst >= 0 {
			list = append(list, p.export())
		}
	})
	return list
}
