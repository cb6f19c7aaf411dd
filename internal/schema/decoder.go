package schema

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/task"
)

const (
	// fetchTimeout bounds the fetch of one schema with its references.
	fetchTimeout = 10 * time.Second
	// failureTTL is how long an unknown id or an outage is remembered, so that a scan does not ask for each record.
	failureTTL = time.Second
	// answerTTL is how long other answers hold: a version can be deleted, and a registry replaced.
	answerTTL = 30 * time.Second
	// refreshTimeout bounds the wait for an answer that is only being renewed.
	refreshTimeout = time.Second
	// maxLoading bounds the queries under way, each of which holds the texts of a schema.
	maxLoading = 4
	// maxShadowed bounds the references that define a name differently than an earlier one.
	maxShadowed = 8
)

// ParseFunc parses a schema that a registry has accepted.
type ParseFunc func(Definition, []Import) (Schema, error)

// Decoder caches the schemas of a registry. It is safe for concurrent use. A nil Decoder has no registry.
type Decoder struct {
	client  *Client
	parse   ParseFunc
	cache   *cache
	loading task.Semaphore
	outage  atomic.Pointer[outage]
}

type outage struct {
	err error
	at  time.Time
}

// query is what a Decoder asks its registry.
type query struct {
	kind queryKind
	id   ID
	name string
}

type queryKind int

const (
	valueSchemas  queryKind = iota // that id may mean in the values of topic name
	keySchemas                     // the same for its keys
	contextSchema                  // that id means in context name
	membership                     // where id is a version of subject name
	existence                      // where there is a subject name
)

func (q query) wantsSchemas() bool { return q.kind <= contextSchema }

// subject is the topic's own.
func (q query) subject() string {
	if q.kind == keySchemas {
		return q.name + "-key"
	}
	return q.name + "-value"
}

// NewDecoder returns a Decoder that has fetched nothing yet.
func NewDecoder(client *Client, parse ParseFunc) *Decoder {
	return NewDecoderIn(membudget.NewPool(defaultCacheBytes), client, parse)
}

// NewDecoderIn is NewDecoder with a pool for its cache.
func NewDecoderIn(pool *membudget.Pool, client *Client, parse ParseFunc) *Decoder {
	return &Decoder{client: client, parse: parse, cache: newCache(pool), loading: make(task.Semaphore, maxLoading)}
}

// Retryable reports whether err is the registry's fault, and not the record's.
func Retryable(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrNoRegistry)
}

// get answers q from the cache or the registry. During an outage the last answer stands.
func (d *Decoder) get(ctx context.Context, q query) (*answer, error) {
	if d == nil {
		return nil, ErrNoRegistry
	}
	old, fresh := d.cache.get(q)
	if fresh || old != nil && old.err == nil && len(d.loading) == maxLoading {
		return old, old.err
	}
	if err := d.loading.Acquire(ctx); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	defer d.loading.Release()
	if old, fresh = d.cache.get(q); fresh {
		return old, old.err
	}
	known := old != nil && old.err == nil
	holders, err := d.load(ctx, q, known)
	a, ttl := &answer{holders: holders}, answerTTL
	switch {
	case Retryable(err) && known:
		a.holders = slices.Clone(old.holders)
	case Retryable(err) && !isMissing(err):
		return nil, err
	case err != nil && q.kind == membership: // its producer may register it now
		a, ttl = &answer{err: err}, 0
	case err != nil, len(holders) == 0:
		a, ttl = &answer{err: err}, failureTTL
	}
	d.cache.put(q, a, ttl)
	return a, a.err
}

func (d *Decoder) load(ctx context.Context, q query, refresh bool) (holders []holder, err error) {
	err = d.ask(ctx, refresh, func(ctx context.Context) (err error) {
		switch q.kind {
		case contextSchema:
			holders = []holder{{context: cmp.Or(q.name, d.client.home()), id: q.id}}
		case membership:
			holders, err = d.client.members(ctx, q.id, q.name)
		case existence:
			holders, err = d.client.contextsWith(ctx, q.name)
		default:
			holders, err = d.client.writers(ctx, q)
		}
		return err
	})
	var bytes int64
	for i := 0; i < len(holders) && err == nil && q.wantsSchemas(); i++ {
		if bytes > overdraftBytes {
			return nil, fmt.Errorf("%w: id %s is in %d contexts, with too large schemas to try them all", ErrAmbiguous, q.id, len(holders))
		}
		var s source
		if err = d.ask(ctx, refresh, func(ctx context.Context) (err error) {
			s, err = d.client.source(ctx, holders[i])
			return err
		}); err != nil {
			break
		}
		digest := s.digest()
		if same := slices.IndexFunc(holders[:i], func(h holder) bool { return h.parsed.digest == digest }); same >= 0 {
			holders[i].parsed = holders[same].parsed
		} else if holders[i].parsed, err = d.parsed(ctx, s, digest); err == nil {
			bytes += holders[i].parsed.bytes
		}
	}
	return holders, err
}

// ask runs requests, unless the registry has just failed. Any refusal but "not found" is an
// outage: a wrong password or URL must not turn records into dead letters.
func (d *Decoder) ask(ctx context.Context, refresh bool, requests func(context.Context) error) error {
	if last := d.outage.Load(); last != nil && time.Since(last.at) < failureTTL {
		return last.err
	}
	timeout := fetchTimeout
	if refresh {
		timeout = refreshTimeout
	}
	bounded, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := requests(bounded)
	if _, refused := errors.AsType[*Error](err); refused && !errors.Is(err, ErrNotFound) && !Retryable(err) {
		err = fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	if Retryable(err) && !isMissing(err) && ctx.Err() == nil {
		d.outage.Store(&outage{err, time.Now()})
	}
	return err
}

func (s source) digest() [sha256.Size]byte {
	h := sha256.New()
	_, _ = fmt.Fprint(h, s.Format(), s.Text, s.imports) // a hash takes all
	return [sha256.Size]byte(h.Sum(nil))
}

func (d *Decoder) parsed(ctx context.Context, s source, digest [sha256.Size]byte) (p *parsed, err error) {
	if p = d.cache.find(digest); p != nil {
		return p, nil
	}
	err = admit(ctx, ParsingBytes(s.Definition, s.imports), func() error {
		if p = d.cache.find(digest); p != nil {
			return nil
		}
		p = &parsed{digest: digest, format: s.Format(), bytes: answerBytes}
		p.schemas, p.err = d.variants(s)
		for _, variant := range p.schemas {
			p.bytes += ParsedBytes(s.Definition, s.imports)
			if with, ok := variant.(WithPatterns); ok {
				p.bytes += with.PatternBytes()
			}
		}
		return nil
	})
	return p, err
}

// variants parses s as it is, with each shadowed import first, and with all of them first:
// a writer has one definition of a name, and the registry does not know which.
func (d *Decoder) variants(s source) ([]Schema, error) {
	first, err := d.parse(s.Definition, s.imports)
	if err != nil {
		return nil, err
	}
	all := []Schema{first}
	with, ok := first.(WithShadowed)
	if !ok {
		return all, nil
	}
	shadowed := with.Shadowed()
	if len(shadowed) > maxShadowed {
		return nil, fmt.Errorf("%w: more than %d of its references define a name again", ErrAmbiguous, maxShadowed)
	}
	fronts := slices.Collect(slices.Chunk(shadowed, 1))
	if len(shadowed) > 1 {
		fronts = append(fronts, shadowed)
	}
	for _, front := range fronts {
		next, err := d.parse(s.Definition, slices.Concat(front, s.imports))
		if err == nil && !slices.ContainsFunc(all, func(old Schema) bool { return old.(WithShadowed).Covers(next) }) {
			all = append(slices.DeleteFunc(all, next.(WithShadowed).Covers), next)
		}
	}
	return all, nil
}

// in returns the schema with an id in a context; "" is the client's own.
func (d *Decoder) in(ctx context.Context, context string, id ID) (candidate, error) {
	a, err := d.get(ctx, query{contextSchema, id, context})
	if err != nil {
		return candidate{}, err
	}
	return a.first()
}

// Schema returns the schema with an id in the default context. For that of a record, see Topic.
func (d *Decoder) Schema(ctx context.Context, id ID) (Schema, error) {
	c, err := d.in(ctx, "", id)
	return c.Schema, err
}

// Encoder returns a function that makes a key or value of JSON, with a version of a subject
// that the client as may read.
func (d *Decoder) Encoder(ctx context.Context, as *Client, subject string, version int, message string) (func(value []byte) ([]byte, error), error) {
	v, err := as.Version(ctx, subject, version)
	if err != nil {
		return nil, err
	}
	c, err := d.in(ctx, ContextOf(Qualify(ContextOf(Qualify(as.home(), subject)), v.Subject)), ID{Number: v.ID})
	if err != nil {
		return nil, err
	}
	return func(value []byte) ([]byte, error) {
		out, err := c.encode(ctx, AppendID(nil, v.ID), value, message)
		if err != nil {
			return nil, fmt.Errorf("it does not fit version %d of %s: %w", v.Version, v.Subject, err)
		}
		return out, nil
	}, nil
}

// CheckSubject fails unless id is a version of subject in some context. During an outage the last yes stands.
func (d *Decoder) CheckSubject(ctx context.Context, id ID, subject string) error {
	_, err := d.get(ctx, query{membership, id, subject})
	return err
}
