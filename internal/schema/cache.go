package schema

import (
	"cmp"
	"context"
	"crypto/sha256"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
)

const (
	// defaultCacheBytes bounds a cache that is in no node's budget.
	defaultCacheBytes = 64 << 20
	// answerBytes is what an answer takes without its schemas and subjects.
	answerBytes = 512
	// Answers that were used within busyFor may overdraw the pool by overdraftBytes, and the newest keptAnswers
	// (for a key and a value) by any amount. Without that a small node would parse a schema for each record.
	busyFor        = time.Second
	overdraftBytes = 16 << 20
	keptAnswers    = 2
)

// parsed is a definition with its references. It has several schemas if those define one name differently.
type parsed struct {
	digest  [sha256.Size]byte
	format  string
	schemas []Schema
	err     error
	bytes   int64
	users   int // the cached answers that have it; under the cache's lock
}

// answer is what the registry said to a query. Only its atomic fields change once it is cached.
type answer struct {
	holders []holder
	err     error

	until, used atomic.Int64         // on the cache's clock
	copied      atomic.Pointer[bool] // see TopicDecoder.isCopy
}

func (a *answer) bytes() int64 {
	bytes := answerBytes
	for _, h := range a.holders {
		for _, subject := range h.subjects {
			bytes += 32 + len(subject)
		}
	}
	return int64(bytes)
}

// cache holds answers, and evicts the least recently used. Answers with equal texts share one
// parsed, so a Schema keeps its identity across topics and refreshes.
type cache struct {
	pool  *membudget.Pool
	began time.Time

	mu      sync.RWMutex
	answers map[query]*answer
	parsed  map[[sha256.Size]byte]*parsed
	lease   membudget.Lease
	bytes   int64
	left    int64 // bytes after the last eviction
	evicted int64 // when that was
}

func newCache(pool *membudget.Pool) *cache {
	return &cache{pool: pool, began: time.Now(), lease: pool.Lease(), answers: map[query]*answer{}, parsed: map[[sha256.Size]byte]*parsed{}}
}

func (c *cache) now() int64 { return int64(time.Since(c.began)) }

// get returns the answer to q, if any, and whether it still holds.
func (c *cache) get(q query) (a *answer, fresh bool) {
	c.mu.RLock()
	a = c.answers[q]
	c.mu.RUnlock()
	if a == nil {
		return nil, false
	}
	now := c.now()
	a.used.Store(now)
	return a, now < a.until.Load()
}

func (c *cache) find(digest [sha256.Size]byte) *parsed {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.parsed[digest]
}

// put takes an answer that nobody else has yet.
func (c *cache) put(q query, a *answer, ttl time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.now()
	a.used.Store(now)
	a.until.Store(now + int64(ttl))
	for i, h := range a.holders {
		if h.parsed == nil {
			continue
		}
		p := cmp.Or(c.parsed[h.parsed.digest], h.parsed)
		if p.users++; p.users == 1 {
			c.parsed[p.digest], c.bytes = p, c.bytes+p.bytes
		}
		a.holders[i].parsed = p
	}
	if old := c.answers[q]; old != nil {
		a.copied.Store(old.copied.Load())
		c.remove(q)
	}
	c.answers[q], c.bytes = a, c.bytes+a.bytes()
	if limit := c.pool.Limit(); c.bytes > limit && (c.bytes > c.left+limit/8 || now-c.evicted > int64(busyFor)) {
		c.evict(limit-limit/4, now)
	}
	c.lease.Resize(c.bytes)
}

func (c *cache) remove(q query) {
	a := c.answers[q]
	delete(c.answers, q)
	c.bytes -= a.bytes()
	for _, h := range a.holders {
		if p := h.parsed; p != nil {
			if p.users--; p.users == 0 {
				delete(c.parsed, p.digest)
				c.bytes -= p.bytes
			}
		}
	}
}

func (c *cache) evict(target, now int64) {
	type use struct {
		query
		at int64
	}
	var uses []use
	withSchemas := 0
	for q, a := range c.answers {
		// Neither binary keys that look like ids nor a subject's history may displace what records need.
		if a.err != nil || q.kind == contextSchema {
			c.remove(q)
		} else if uses = append(uses, use{q, a.used.Load()}); q.wantsSchemas() {
			withSchemas++
		}
	}
	slices.SortFunc(uses, func(a, b use) int { return cmp.Compare(a.at, b.at) })
	for _, u := range uses {
		busy := now-u.at < int64(busyFor)
		if c.bytes <= target || busy && (c.bytes <= target+overdraftBytes || withSchemas <= keptAnswers) {
			break
		}
		if c.remove(u.query); u.wantsSchemas() {
			withSchemas--
		}
	}
	c.left, c.evicted = c.bytes, now
}

// What Versions returns at most.
const maxVersions, maxVersionsBytes = 100, 32 << 20

// Versions returns the versions of the subject of a value's schema, oldest first and with the soft-deleted.
// Of several subjects it takes the topic's own, and of too many versions the nearest. It leaves out what
// does not parse or the registry refuses, and so fails only in an outage.
func (t TopicDecoder) Versions(ctx context.Context, data, header []byte) (all []Schema, _ error) {
	c, _, err := t.open(ctx, valueSchemas, data, header)
	if err != nil {
		return nil, outageOf(err)
	}
	var own Version
	var numbers []int
	if err := t.d.ask(ctx, false, func(ctx context.Context) (err error) {
		if own, err = t.versionOf(ctx, *c.holder); own.Subject != "" {
			numbers, err = t.d.client.allVersions(ctx, own.Subject)
		}
		return outageOf(err)
	}); err != nil || len(numbers) == 0 {
		return nil, outageOf(err)
	}
	distance := func(n int) int { return max(n-own.Version, own.Version-n) }
	slices.SortStableFunc(numbers, func(a, b int) int { return cmp.Compare(distance(a), distance(b)) })
	found, bytes := map[int]Schema{}, int64(0)
	for _, n := range numbers[:min(len(numbers), maxVersions)] {
		other := c
		if n != own.Version {
			if other, err = t.d.version(ctx, c.context, own.Subject, n); err != nil {
				return nil, err
			}
		}
		if other.Schema == nil {
			continue
		}
		if found[n], bytes = other.Schema, bytes+other.parsed.bytes; bytes > maxVersionsBytes {
			break
		}
	}
	for _, n := range slices.Sorted(maps.Keys(found)) {
		all = append(all, found[n])
	}
	return all, nil
}

// versionOf finds the subject and version of a schema. Without a subject there is none.
func (t TopicDecoder) versionOf(ctx context.Context, h holder) (Version, error) {
	client := t.d.client
	all, err := call[[]Version](ctx, client, http.MethodGet, h.id.pathWith("/versions", client.scope(h.context), true), nil)
	if len(all) == 0 || err != nil {
		return Version{}, err
	}
	rank := func(v Version) int {
		_, name := SplitSubject(v.Subject)
		return slices.Index([]bool{name == t.topic+"-value", ofTopicAndRecord(name, t.topic), !ofTopic(name), true}, true)
	}
	v := slices.MinFunc(all, func(a, b Version) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Subject, b.Subject), b.Version-a.Version)
	})
	_, name := SplitSubject(v.Subject)
	v.Subject = client.scope(h.context) + name
	return v, nil
}

// version returns no schema for one that is refused or does not parse.
func (d *Decoder) version(ctx context.Context, in, subject string, number int) (c candidate, err error) {
	var v Version
	if err = d.ask(ctx, false, func(ctx context.Context) (err error) {
		v, err = d.client.Version(ctx, subject, number)
		return outageOf(err)
	}); err == nil && v.ID != 0 {
		c, err = d.in(ctx, in, ID{Number: v.ID})
	}
	return c, outageOf(err)
}
