package fetchguard

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// expansionMax is what the compressed batches of one response may become in
	// the client, beyond the first of them.
	expansionMax = 64 << 20
	// What franz-go allocates for a record and for a header.
	recordBytes = 192
	headerBytes = 40
)

// Places in a batch. The first three are the same in the old message formats.
const (
	atLength = 8
	sizeFrom = 12 // the length counts what follows
	atMagic  = 16
	crcFrom  = 21
)

var errCRC = errors.New("CRC mismatch")

// response is the state of the check of one fetch response.
type response struct {
	*Guard
	expanded int
}

// filter checks every batch of resp and reports whether it has changed resp.
func (g *Guard) filter(resp *kmsg.FetchResponse) (changed bool) {
	type fetched struct {
		partition
		batches *[]byte
	}
	var all []fetched
	for i := range resp.Topics {
		t := &resp.Topics[i]
		for j := range t.Partitions {
			if p := &t.Partitions[j]; len(p.RecordBatches) > 0 {
				all = append(all, fetched{partition{t.Topic, t.TopicID, p.Partition}, &p.RecordBatches})
			}
		}
	}
	// Where responses are shortened, each partition must come first in turn.
	g.mu.Lock()
	g.turn++
	first := g.turn
	g.mu.Unlock()
	r := response{Guard: g}
	for i := range all {
		f := all[(first+i)%len(all)]
		if kept, same := r.filterPartition(f.partition, *f.batches); !same {
			*f.batches, changed = kept, true
		}
		if marked := markTrailingGap(*f.batches); marked != nil {
			*f.batches, changed = marked, true
		}
	}
	return changed
}

// filterPartition returns the batches that the client may decode. It overwrites data.
func (r *response) filterPartition(p partition, data []byte) (kept []byte, same bool) {
	kept, same = data[:0], true
	for len(data) > atMagic {
		size := sizeFrom + int(int32(binary.BigEndian.Uint32(data[atLength:])))
		if size <= atMagic || size > len(data) {
			break // brokers truncate the last batch
		}
		batch, rest := data[:size], data[size:]
		replacement, stop := r.check(p, batch, rest)
		switch {
		case stop:
			return kept, false
		case replacement != nil:
			if len(replacement) > size { // only a legacy message is that short
				kept = kept[:len(kept):len(kept)]
			}
			kept, same = append(kept, replacement...), false
		case same:
			kept = kept[:len(kept)+size]
		default:
			kept = append(kept, batch...)
		}
		data = rest
	}
	return kept, same
}

// check returns what stands in for a broken batch, or nil. With stop set the
// batch and those behind it are left for the next fetch.
func (r *response) check(p partition, batch, rest []byte) (replacement []byte, stop bool) {
	if batch[atMagic] < 2 {
		return r.checkLegacy(p, batch)
	}
	b := record.Batch(batch)
	if len(b) < record.HeaderSize || b.Magic() != 2 {
		return nil, false // its offsets are unknown; franz-go reports it
	}
	first, last := int64(b.BaseOffset()), int64(max(b.LastOffset(), b.BaseOffset()))
	var err error
	if checksum.Of(b[crcFrom:]) != b.CRC() {
		if !r.persists(p, first) {
			return nil, true
		}
		// The header may be what is damaged; good records must not be skipped with it.
		switch {
		case len(rest) >= atLength:
			last = min(last, int64(binary.BigEndian.Uint64(rest))-1)
		case b.Count()-1 != int(b.LastOffsetDelta()):
			return nil, false
		}
		err = errCRC
	} else if err = b.Check(); err == nil {
		if b.Codec() != record.None && r.expanded >= expansionMax {
			return nil, true
		}
		var sum record.Summary
		if sum, err = b.Scan(nil); err == nil {
			return nil, b.Codec() != record.None && !r.admit(sum.Bytes+b.Count()*recordBytes+sum.Headers*headerBytes)
		}
	}
	r.skip(p, first, last, err)
	return record.Blank(record.Offset(first), record.Offset(max(first, last)+1), b.LeaderEpoch()), false
}

// admit counts what a batch expands to, and reports whether that still fits.
func (r *response) admit(bytes int) bool {
	first := r.expanded == 0
	r.expanded += bytes
	return first || r.expanded <= expansionMax
}

// checkLegacy is check for the message formats before Kafka 0.11, in which a
// compressed message wraps others and has the offset of the last of them.
func (r *response) checkLegacy(p partition, message []byte) (replacement []byte, stop bool) {
	var v0 kmsg.MessageV0
	var v1 kmsg.MessageV1
	err := v0.ReadFrom(message)
	if message[atMagic] == 1 {
		err = v1.ReadFrom(message)
		v0.Offset, v0.Attributes, v0.Value = v1.Offset, v1.Attributes, v1.Value
	}
	codec := record.Codec(v0.Attributes & 3)
	if err != nil || codec == record.None {
		return nil, false
	}
	if r.expanded >= expansionMax {
		return nil, true
	}
	size, err := codec.DecompressedSize(v0.Value)
	if err == nil {
		return nil, !r.admit(size)
	}
	r.skip(p, v0.Offset, v0.Offset, err)
	return record.Blank(record.Offset(v0.Offset), record.Offset(v0.Offset+1), -1), false
}

// markTrailingGap returns data with a marker in place of its last batch if that has no records,
// and otherwise nil. franz-go passes such a batch without a word, so its caller would count the
// offsets as lag. The marker is a commit of no producer, seen only with kgo.KeepControlRecords.
func markTrailingGap(data []byte) []byte {
	var last record.Batch
	for rest := data; len(rest) > 0; {
		var err error
		if last, rest, err = record.Split(rest); err != nil {
			return nil // cut off by the broker, so more follows
		}
	}
	if len(last) != record.HeaderSize || last.Validate() != nil || last.Count() > 0 {
		return nil
	}
	build := record.Builder{At: -1, Control: true, Producer: -1, Epoch: -1}
	build.Add([]byte{0, 0, 0, 1}, make([]byte, 6))
	marker := build.Batch()
	record.SetBaseOffset(marker, last.LastOffset())
	record.SetLeaderEpoch(marker, last.LeaderEpoch())
	return slices.Concat(data[:len(data)-len(last)], marker)
}
