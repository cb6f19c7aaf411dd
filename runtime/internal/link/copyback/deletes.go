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

// compareFor is how long a round compares keys, while other partitions wait.
const compareFor = 250 * time.Millisecond

var errTooManyKeys = errors.New("too many keys for one pass")

// shard is the keys whose hash has a remainder.
type shard struct{ remainder, modulus uint64 }

// keyHash is long enough to stand for its key.
type keyHash [12]byte

func (s shard) find(key []byte) (hash keyHash, ok bool) {
	sum := sha256.Sum256(key)
	return keyHash(sum[8:]), key != nil && binary.BigEndian.Uint64(sum[:])%s.modulus == s.remainder
}

// comparison finds the keys that have a value at the source, and whose tombstone was compacted away
// here. It reads both logs over several rounds, and once for each shard.
//
// Invariant: its partition copies no records meanwhile, or a tombstone could follow a newer value.
type comparison struct {
	p        *partitionCopy
	at       point // the position for which the results hold
	began    time.Time
	bytesMax int
	release  func()
	shards   []shard // the first one is being read

	local, source *scan // source is nil until local has ended
	// localKeys is true for a key that ends in a tombstone before the position. The copy may
	// still have missed that one on an earlier leader, since each replica compacts by itself.
	localKeys    map[keyHash]bool
	missing      map[string]bool
	missingBytes int
	// retainedFrom is the local log start as an offset of the source. A key that was last written before
	// it may have expired here, so its absence proves no deletion.
	retainedFrom int64
}

func (c *Copier) isComparing(p *partitionCopy) bool { return c.comparing != nil && c.comparing.p == p }

// deleteMissedKeys works on one suspect partition at a time, and reports whether there is more to do.
func (c *Copier) deleteMissedKeys(ctx context.Context) (more bool) {
	for deadline := time.Now().Add(compareFor); c.chooseComparison(); {
		if time.Now().After(deadline) {
			return true
		}
		k := c.comparing
		switch err := k.read(ctx, deadline); {
		case errors.Is(err, errUnfinished):
		case errors.Is(err, errTooManyKeys):
			s := k.shards[0]
			k.restart(append(k.shards[1:], shard{s.remainder, 2 * s.modulus}, shard{s.remainder + s.modulus, 2 * s.modulus}))
		case err != nil:
			k.p.fail(err)
		default:
			c.finishShard(ctx, k)
		}
		if !k.p.resumed && c.options.Paced { // or a lasting failure reads the source all the time
			k.p.retryAt = k.p.retryAt.Add(time.Since(k.began))
		}
	}
	return false
}

// chooseComparison keeps the current one while it is valid, and reports whether there is any.
func (c *Copier) chooseComparison() bool {
	wanted := func(p *partitionCopy) bool { return p.resumed && p.Suspect && !p.WatchOnly }
	if k := c.comparing; k != nil && c.byID[k.p.ID] == k.p && wanted(k.p) && comparePoints(k.at, k.p.position()) == 0 {
		return true
	}
	c.Release()
	for _, p := range c.partitions {
		if wanted(p) && !isBehind(p) {
			c.comparing = &comparison{p: p, began: time.Now()}
			c.comparing.bytesMax, c.comparing.release = c.options.ReserveKeys()
			c.comparing.restart([]shard{{0, 1}})
			return true
		}
	}
	return false
}

// Release gives up an unfinished comparison of keys, and its memory. It must follow the last Round.
func (c *Copier) Release() {
	if c.comparing != nil {
		c.comparing.release()
		c.comparing = nil
	}
}

// finishShard writes a tombstone for each missing key.
func (c *Copier) finishShard(ctx context.Context, k *comparison) {
	p := k.p
	for keys := slices.Sorted(maps.Keys(k.missing)); len(keys) > 0 && p.resumed; {
		before := p.position().Source
		p.enqueueTombstones(keys)
		c.send(ctx, false)
		keys = keys[p.position().Source-before:]
	}
	if k.restart(k.shards[1:]); len(k.shards) == 0 && p.resumed {
		p.Suspect, p.wantsSave = false, true
		p.succeed()
		c.Release()
	}
}

func (k *comparison) restart(shards []shard) {
	k.shards, k.at = shards, k.p.position()
	k.localKeys, k.missing, k.missingBytes = map[keyHash]bool{}, map[string]bool{}, 0
	k.local, k.source = k.p.scanLocal(0, max(k.p.end, k.at.Local)), nil
	k.local.follow = true // compaction may drop a record for one that is written during the scan
}

// read returns nil once missing is complete for the first shard.
func (k *comparison) read(ctx context.Context, deadline time.Time) error {
	if k.source == nil {
		k.local.deadline = deadline
		if err := k.readLocal(ctx); err != nil {
			return err
		}
		k.source = k.p.scanSource(0, k.at.Source, Committed)
	}
	k.source.deadline = deadline
	return k.readSource(ctx)
}

func (k *comparison) readLocal(ctx context.Context) (err error) {
	for e := range k.local.records(ctx) {
		if hash, ok := k.shards[0].find(e.Key()); ok {
			k.localKeys[hash] = e.Value() == nil && e.offset() < k.at.Local
		}
		if len(k.localKeys)*hashBytes > k.bytesMax {
			return errTooManyKeys
		}
	}
	if k.local.err != nil || !k.local.deleted {
		return k.local.err
	}
	k.retainedFrom, err = k.p.translate(ctx, k.local.start)
	return err
}

func (k *comparison) readSource(ctx context.Context) error {
	p := k.p
	for e := range k.source.records(ctx) {
		hash, ok := k.shards[0].find(e.Key())
		deleted, here := k.localKeys[hash]
		if !ok || here && !deleted {
			continue
		}
		key := string(e.Key())
		late := e.offset() >= p.Late.From && e.offset() < p.Late.To && e.batch.ProducerID() != p.Producer
		switch live := e.Value() != nil && !late; {
		case live && !deleted && e.offset() < k.retainedFrom:
			p.Expired = true
		case live && !k.missing[key]:
			k.missing[key] = true
			k.missingBytes += len(key) + keyOverhead
		case !live && k.missing[key]:
			delete(k.missing, key)
			k.missingBytes -= len(key) + keyOverhead
		}
		if len(k.localKeys)*hashBytes+k.missingBytes > k.bytesMax && len(k.missing) > 1 {
			return errTooManyKeys
		}
	}
	return k.source.err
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
