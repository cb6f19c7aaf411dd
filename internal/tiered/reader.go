package tiered

import (
	"context"
	"errors"
	"fmt"
	"math/bits"
	"sort"

	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// readAhead is how many blocks are loaded beyond the one that is being read.
	readAhead = 8
	// indexGuess is what a manifest or footer counts for until it is loaded.
	indexGuess = 16 << 10
)

// ErrGap says that there are no records from an offset up to the end of the tier.
var ErrGap = errors.New("the offsets were skipped by a restore")

// errStop ends a walk early.
var errStop = errors.New("stop")

// Reader reads the tier of a partition as of one Head, through the cache.
type Reader struct {
	files
	head  Head
	ctx   context.Context
	waker Waker
}

// Reader returns a Reader that waits for the store until ctx ends. With a waker it never waits:
// what is not cached is requested, and the answer is ErrPending.
func (t *Tier) Reader(ctx context.Context, p Partition, h Head, waker Waker) Reader {
	return Reader{files{t, p, h.Lineage}, h, ctx, waker}
}

// unavailable names the offsets that err keeps from being read.
func (r Reader) unavailable(s Span, err error) error {
	if errors.Is(err, ErrPending) {
		return err
	}
	return fmt.Errorf("tiered offsets %d to %d of %s: %w", s.First, s.End-1, r.Name, err)
}

// report notes the failure of a read.
func (r Reader) report(err error) error {
	switch {
	case err == nil, errors.Is(err, errStop):
		return nil
	case !errors.Is(err, ErrPending) && !errors.Is(err, errUnknownIncarnation) && !errors.Is(err, context.Canceled):
		r.tier.noteReadFailure(err)
	}
	return err
}

// index returns a manifest, page or footer.
func index[T cached](r Reader, e Extent, suffix string, load func(context.Context) (T, error)) (value T, err error) {
	key := cacheKey{r.TopicID, r.Index, e.ID, e.FooterAt, suffix}
	found, err := r.tier.indexes.get(r.ctx, r.waker, request{key, indexGuess, func() (cached, error) { return load(r.tier.life) }})
	if err != nil {
		return value, r.unavailable(e.Span, err)
	}
	defer r.tier.indexes.release(found, true)
	return found.value.(T), nil
}

func (r Reader) manifest() (located, error) {
	all := Extent{ID: r.head.Manifest, Span: Span{First: r.head.Start, End: r.head.End}}
	return index(r, all, manifestSuffix, func(ctx context.Context) (located, error) { return r.manifestOf(ctx, r.head) })
}

func (r Reader) footer(o Extent) (*footer, error) {
	return index(r, o, "", func(ctx context.Context) (*footer, error) { return r.getFooter(ctx, o) })
}

func (r Reader) blockRequest(o Extent, b block) request {
	pooled := int64(1) << bits.Len64(uint64(b.Bytes))
	return request{cacheKey{r.TopicID, r.Index, o.ID, b.At, ""}, pooled, func() (cached, error) { return r.getBlock(r.tier.life, o, b) }}
}

// withBlock lends the batches of b to use, which says whether it is done with them for good.
func (r Reader) withBlock(o Extent, b block, use func(batches) (consumed bool)) error {
	e, err := r.tier.blocks.get(r.ctx, r.waker, r.blockRequest(o, b))
	if err != nil {
		return r.unavailable(b.Span, err)
	}
	consumed := true
	defer func() { r.tier.blocks.release(e, consumed) }()
	consumed = use(e.value.(batches))
	return nil
}

// selection is what a walk visits: all that overlaps [from, to), unless skip is set and refuses it.
type selection struct {
	from, to record.Offset
	skip     func(Span) bool
}

func (s selection) skips(span Span) bool {
	return span.End <= s.from || span.First >= s.to || s.skip != nil && s.skip(span)
}

// walk visits the objects of m in order.
func (r Reader) walk(m *Manifest, s selection, visit func(Extent) error) error {
	for _, list := range [...][]Extent{m.Pages, m.Objects} {
		for _, e := range within(list, s.from, s.to) {
			var err error
			switch {
			case s.skips(e.Span):
			case e.isPage():
				var page *Manifest
				page, err = index(r, e, pageSuffix, func(ctx context.Context) (*Manifest, error) { return r.getManifest(ctx, e.ID, pageSuffix) })
				if err == nil {
					err = r.walk(&Manifest{Objects: page.Objects}, selection{s.from, min(s.to, e.End), s.skip}, visit)
				}
			default:
				err = visit(e)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (r Reader) footers(s selection, visit func(Extent, *footer) error) error {
	m, err := r.manifest()
	if err != nil {
		return err
	}
	if s.from < m.Start {
		return r.unavailable(Span{First: s.from, End: m.Start}, errors.New("they were deleted, and this replica has not learned of it yet"))
	}
	return r.walk(m.Manifest, s, func(o Extent) error {
		f, err := r.footer(o)
		if err != nil {
			return err
		}
		return visit(o, f)
	})
}

func (r Reader) blocks(s selection, visit func(Extent, block) error) error {
	return r.footers(s, func(o Extent, f *footer) error {
		for _, b := range f.Blocks {
			if s.skips(b.Span) {
				continue
			}
			if err := visit(o, b); err != nil {
				return err
			}
		}
		return nil
	})
}

// Read appends to buf the batches from the one that holds from, as far as they are below to
// and in one block: at most limit bytes, but at least one batch.
func (r Reader) Read(from, to record.Offset, limit int, buf []byte) ([]byte, error) {
	before := len(buf)
	err := r.blocks(selection{from: from, to: min(to, r.head.End)}, func(o Extent, b block) error {
		err := r.withBlock(o, b, func(data batches) bool {
			for batch := range data.all {
				switch n := len(buf) - before; {
				case batch.LastOffset() < from:
				case batch.LastOffset() >= to, n > 0 && n+len(batch) > limit:
					return false
				default:
					buf = append(buf, batch...)
				}
			}
			return true
		})
		if err != nil {
			return err
		}
		r.prefetch(b.End, to)
		return errStop
	})
	if err == nil {
		return buf, ErrGap
	}
	return buf, r.report(err)
}

type nobody struct{}

func (nobody) Wake() {}

func (r Reader) prefetch(from, to record.Offset) {
	r.waker = nobody{}
	left := readAhead
	_ = r.blocks(selection{from: from, to: min(to, r.head.End)}, func(o Extent, b block) error { // the read that gets there reports errors
		if left--; !r.tier.blocks.prefetch(r.blockRequest(o, b)) || left == 0 {
			return errStop
		}
		return nil
	})
}

// Ready reports that a Read at from would not be pending.
func (r Reader) Ready(from record.Offset) bool {
	return !errors.Is(r.blocks(selection{from: from, to: r.head.End}, func(o Extent, b block) error {
		return errors.Join(errStop, r.withBlock(o, b, func(batches) bool { return false }))
	}), ErrPending)
}

// Aborted lists the aborted transactions that overlap [from, to). One may appear twice.
func (r Reader) Aborted(from, to record.Offset) (list []Aborted, err error) {
	err = r.footers(selection{from: from, to: min(to, r.head.End)}, func(_ Extent, f *footer) error {
		at := sort.Search(len(f.Aborted), func(i int) bool { return f.Aborted[i].Last >= from })
		for _, a := range f.Aborted[at:] {
			if a.First < to {
				list = append(list, a)
			}
		}
		return nil
	})
	return list, r.report(err)
}

// scan visits batches until visit returns false.
func (r Reader) scan(s selection, visit func(record.Batch) bool) error {
	return r.report(r.blocks(s, func(o Extent, b block) error {
		var stop error
		err := r.withBlock(o, b, func(data batches) bool {
			for batch := range data.all {
				if batch.LastOffset() >= s.from && !visit(batch) {
					stop = errStop
					break
				}
			}
			return true
		})
		return errors.Join(err, stop)
	}))
}

// Since visits the batches that have a timestamp of at least ts, up to about to, until visit returns false.
func (r Reader) Since(ts int64, to record.Offset, visit func(record.Batch) bool) error {
	if r.head.OlderThan(ts) {
		return nil
	}
	older := func(s Span) bool { return s.MaxTime < ts }
	return r.scan(selection{r.head.Start, min(to, r.head.End), older}, func(b record.Batch) bool { return b.MaxTimestamp() < ts || visit(b) })
}

// MaxTime returns the greatest timestamp, or -1. It loads no block but one that is partly deleted.
func (r Reader) MaxTime() (int64, error) {
	newest := int64(-1)
	whole := func(s Span) bool {
		if s.First < r.head.Start || s.End > r.head.End {
			return false
		}
		newest = max(newest, s.MaxTime)
		return true
	}
	err := r.scan(selection{r.head.Start, r.head.End, whole}, func(b record.Batch) bool {
		newest = max(newest, b.MaxTimestamp())
		return true
	})
	return newest, err
}

// TimeAt estimates the timestamp at an offset by the first of its block; -1 if it is not known now.
func (r Reader) TimeAt(from record.Offset) int64 {
	ts := int64(-1)
	_ = r.blocks(selection{from: from, to: r.head.End}, func(_ Extent, b block) error {
		ts = b.FirstTime
		return errStop
	})
	return ts
}
