package copyback

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"time"
)

// What a comparison counts for each local key, and for each missing one besides its bytes.
const hashBytes, keyOverhead = 32, 64

var errTooManyKeys = errors.New("too many keys for one pass")

// shard is the keys whose hash has a remainder.
type shard struct{ remainder, modulus uint64 }

func (s shard) find(key []byte) (hash uint64, ok bool) {
	sum := sha256.Sum256(key)
	return binary.BigEndian.Uint64(sum[8:]), key != nil && binary.BigEndian.Uint64(sum[:])%s.modulus == s.remainder
}

// deleteMissedKeys writes a tombstone for each key that has a value at the source and no record
// here. It reads both logs, several times if their keys do not fit into memory.
func (c *Copier) deleteMissedKeys(ctx context.Context, p *partitionCopy) {
	bytesMax, release := c.options.ReserveKeys()
	defer release()
	for shards := []shard{{0, 1}}; len(shards) > 0; shards = shards[1:] {
		s := shards[0]
		keys, err := p.missingKeys(ctx, s, bytesMax)
		if errors.Is(err, errTooManyKeys) {
			shards = append(shards, shard{s.remainder, 2 * s.modulus}, shard{s.remainder + s.modulus, 2 * s.modulus})
			continue
		}
		if err != nil {
			p.fail(err)
		}
		for len(keys) > 0 && p.resumed {
			before := p.position().Source
			p.enqueueTombstones(keys)
			c.send(ctx, false)
			keys = keys[p.position().Source-before:]
		}
		if !p.resumed {
			return
		}
	}
	p.Suspect, p.wantsSave = false, true
	p.succeed()
}

func (p *partitionCopy) missingKeys(ctx context.Context, s shard, bytesMax int) ([]string, error) {
	present := map[uint64]struct{}{}
	local := p.scanLocal(0, max(p.end, p.position().Local))
	local.follow = true // compaction may drop a record for one that is written during the scan
	for e := range local.records(ctx) {
		if hash, ok := s.find(e.Key()); ok {
			present[hash] = struct{}{}
		}
		if len(present)*hashBytes > bytesMax {
			return nil, errTooManyKeys
		}
	}
	if local.err != nil {
		return nil, local.err
	}
	missing, size := map[string]bool{}, len(present)*hashBytes
	source := p.scanSource(0, p.position().Source, Committed)
	for e := range source.records(ctx) {
		hash, ok := s.find(e.Key())
		if _, here := present[hash]; here || !ok {
			continue
		}
		key := string(e.Key())
		late := e.offset() >= p.Late.From && e.offset() < p.Late.To && e.batch.ProducerID() != p.Producer
		switch live := e.Value() != nil && !late; {
		case live && !missing[key]:
			missing[key] = true
			size += len(key) + keyOverhead
		case !live && missing[key]:
			delete(missing, key)
			size -= len(key) + keyOverhead
		}
		if size > bytesMax && len(missing) > 1 {
			return nil, errTooManyKeys
		}
	}
	return slices.Sorted(maps.Keys(missing)), source.err
}

// enqueueTombstones takes as many of keys as one plan holds.
func (p *partitionCopy) enqueueTombstones(keys []string) {
	tombstones := packer{limit: p.batchBytes(), at: p.position()}
	tombstones.at.Mixed = true
	for _, key := range keys {
		if tombstones.add([]byte(key), nil, time.Now().UnixMilli()); tombstones.full() {
			break
		}
	}
	if tombstones.flush(); tombstones.err != nil {
		p.fail(tombstones.err)
		return
	}
	p.enqueue(tombstones.out, true)
}
