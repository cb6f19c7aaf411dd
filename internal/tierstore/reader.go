package tierstore

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// pagesAhead is the most pages that a walk requests before it needs them.
	pagesAhead = 16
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
	// epochAt knows the leader epochs of the batches of a damaged block; nil: they are served without.
	epochAt func(record.Offset) int32
}

// Reader returns a Reader that waits for the store until ctx ends. With a waker it never waits:
// what is not cached is requested, and the answer is ErrPending.
func (t *Tier) Reader(ctx context.Context, p Partition, h Head, waker Waker) Reader {
	return Reader{files: files{t, p, h.Lineage}, head: h, ctx: ctx, waker: waker}
}

// WithEpochs returns a Reader that asks the partition for the leader epochs that it cannot verify.
func (r Reader) WithEpochs(at func(record.Offset) int32) Reader {
	r.epochAt = at
	return r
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
	case errors.Is(err, ErrGap):
	case !errors.Is(err, ErrPending) && !errors.Is(err, errUnknownIncarnation) && !errors.Is(err, context.Canceled):
		r.tier.noteReadFailure(err)
	}
	return err
}

// indexRequest asks for a manifest, page or footer.
func (r Reader) indexRequest(e Extent, suffix string, load func() (cached, error)) request {
	return request{key: cacheKey{r.TopicID, r.Index, e.ID, e.FooterAt, suffix}, bytes: indexGuess, load: load}
}

// index returns the manifest, page or footer that describes e.
func index[T cached](r Reader, e Extent, wanted request) (value T, err error) {
	found, err := r.tier.indexes.get(r.ctx, r.waker, wanted)
	if err != nil {
		return value, r.unavailable(e.Span, err)
	}
	defer r.tier.indexes.release(found, true)
	return found.value.(T), nil
}

func (r Reader) manifest() (located, error) {
	all := Extent{ID: r.head.Manifest, Span: Span{First: r.head.Start, End: r.head.End}}
	return index[located](r, all, r.indexRequest(all, manifestSuffix, func() (cached, error) { return r.manifestOf(r.tier.ctx, r.head) }))
}

func (r Reader) pageRequest(e Extent) request {
	return r.indexRequest(e, pageSuffix, func() (cached, error) { return r.findPage(r.tier.ctx, e) })
}

func (r Reader) page(e Extent) (*Manifest, error) { return index[*Manifest](r, e, r.pageRequest(e)) }

func (r Reader) footerRequest(o Extent) request {
	return r.indexRequest(o, "", func() (cached, error) { return r.footerOrRebuilt(r.tier.ctx, o, r.findFooter) })
}

func (r Reader) footer(o Extent) (*footer, error) {
	wanted := r.footerRequest(o)
	f, err := index[*footer](r, o, wanted)
	if err == nil && f.cause != nil && time.Since(f.rebuiltAt) > rebuiltLifetime {
		r.tier.indexes.forget(wanted.key)
	}
	return f, err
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
		list = within(list, s.from, s.to)
		for i, e := range list {
			var err error
			switch {
			case s.skips(e.Span):
			case e.isPage():
				if s.skip == nil { // the longer a walk has gone on, the further it is likely to go
					r.prefetchPages(list[i+1:], min(i-1, pagesAhead))
				}
				var page *Manifest
				page, err = r.page(e)
				if err == nil {
					err = r.walk(&Manifest{Objects: page.Objects}, selection{s.from, min(s.to, e.End), s.skip}, visit)
				}
			default:
				e.logStart = r.head.Start
				err = visit(e)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (r Reader) prefetchPages(pages []Extent, count int) {
	for i := range min(count, len(pages)) {
		r.tier.indexes.prefetch(r.pageRequest(pages[i]))
	}
}

// objects walks the manifest of the Head.
func (r Reader) objects(s selection, visit func(Extent) error) error {
	m, err := r.manifest()
	if err != nil {
		return err
	}
	if s.from < m.Start {
		return r.unavailable(Span{First: s.from, End: m.Start}, errors.New("they were deleted, and this replica has not learned of it yet"))
	}
	return r.walk(m.Manifest, s, func(o Extent) error { return visit(o.endingAt(r.head.End)) })
}

func (r Reader) footers(s selection, visit func(Extent, *footer) error) error {
	return r.objects(s, func(o Extent) error {
		f, err := r.footer(o)
		if err != nil {
			return err
		}
		return visit(o, f)
	})
}

func (r Reader) pieces(s selection, visit func(piece) error) error {
	return r.objects(s, func(o Extent) error {
		pieces, err := piecesOf(o, r.footer)
		for _, p := range pieces {
			if s.skips(p.Span) {
				continue
			}
			if err := visit(p); err != nil {
				return err
			}
		}
		return err
	})
}

// Aborted lists the aborted transactions that overlap [from, to). One may appear several times.
// It needs no request for what was just read.
func (r Reader) Aborted(from, to record.Offset) ([]Aborted, error) {
	to = min(to, r.head.End)
	list, from := r.tier.pieces.aborted(r.cursor(from), to)
	if from >= to {
		return list, nil
	}
	err := r.footers(selection{from: from, to: to}, func(_ Extent, f *footer) error {
		for _, b := range f.Blocks {
			if b.abortedLost && b.End > from && b.First < to {
				return r.unavailable(b.Span, fmt.Errorf("the outcomes of their transactions: %w", f.cause))
			}
		}
		list = appendAborted(list, f.Aborted, from, to)
		return nil
	})
	return list, r.report(err)
}

// scan visits batches until visit returns false.
func (r Reader) scan(s selection, visit func(record.Batch) bool) error {
	return r.report(r.eachBatch(s, visit))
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

// TimeAt estimates the timestamp at an offset by its block; -1 if it is not known now.
func (r Reader) TimeAt(from record.Offset) int64 {
	ts := int64(-1)
	_ = r.footers(selection{from: from, to: r.head.End}, func(o Extent, f *footer) error {
		if i := slices.IndexFunc(f.Blocks, func(b block) bool { return b.End > from }); i >= 0 {
			ts = f.Blocks[i].timeAt(from, o.Level)
		}
		return errStop
	})
	return ts
}
