package tierstore

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// Replay passes the batches that end in (from, to] to use, a block at a time; use may keep them.
// It goes on after batches that are missing or damaged, and returns their offsets.
func (r Recoverable) Replay(ctx context.Context, from, to record.Offset, use func([]record.Batch) error) (unreadable []Span, err error) {
	return r.ReplayTransactions(ctx, from, to, use, func() {})
}

// ReplayTransactions is Replay for a caller that rebuilds transactions from the batches. Where it leaves
// out offsets that may have an abort marker, it calls abortLost, in order with use.
func (r Recoverable) ReplayTransactions(ctx context.Context, from, to record.Offset, use func([]record.Batch) error, abortLost func()) (unreadable []Span, err error) {
	if !r.Found() {
		return nil, nil
	}
	p := replayer{source: r, ctx: ctx, wanted: selection{from: from, to: to}, use: use, abortLost: abortLost}
	err = Reader{files: r.files, ctx: ctx}.walk(r.manifest.Manifest, p.wanted, p.addObject)
	if flushErr := p.flush(); err == nil {
		err = flushErr
	}
	return p.unreadable, err
}

// replayer downloads several pieces at a time, and uses them in order.
type replayer struct {
	source    Recoverable
	ctx       context.Context
	wanted    selection
	use       func([]record.Batch) error
	abortLost func()

	pending    pieceGroup
	unreadable []Span
}

func (r *replayer) addObject(o Extent) error {
	f := r.source.files
	pieces, footerErr := piecesOf(o, func(o Extent) (*footer, error) { return f.footerOrRebuilt(r.ctx, o, f.getFooter) })
	if footerErr != nil {
		if err := r.flush(); err != nil {
			return err
		}
		return r.skipWithMarkers(o.Span, footerErr)
	}
	for _, p := range pieces {
		if r.wanted.skips(p.Span) {
			continue
		}
		if r.pending = append(r.pending, p); r.pending.full() {
			if err := r.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *replayer) flush() error {
	group := r.pending
	r.pending = nil
	for _, d := range r.source.files.getGroup(r.ctx, group) {
		if err := r.replay(d); err != nil {
			return err
		}
	}
	return nil
}

func (r *replayer) replay(d download) error {
	switch {
	case d.err != nil && d.piece.hasNoAborts():
		return r.skip(d.piece.Span, d.err)
	case d.err != nil:
		return r.skipWithMarkers(d.piece.Span, d.err)
	case d.abortedLost, len(d.unreadable) > 0 && len(d.aborted) > 0:
		// All of it, so that there are offsets for the markers that replace a lost one.
		return r.skipWithMarkers(d.piece.Span, ErrDamaged)
	}
	for _, s := range d.unreadable {
		if err := r.skip(s, d.cause); err != nil {
			return err
		}
	}
	from, to := max(r.wanted.from, d.piece.First), min(r.wanted.to, d.piece.End)
	return r.use(slices.DeleteFunc(slices.Collect(d.batches.all), func(b record.Batch) bool {
		return IsGap(b) || b.LastOffset() < from || b.LastOffset() >= to
	}))
}

// hasNoAborts reports that an intact footer has shown, before the download, that no aborted transaction overlaps p.
func (p piece) hasNoAborts() bool { return !readWhole(p.object) && !p.rebuilt && len(p.aborted) == 0 }

// skipWithMarkers is skip for offsets that may have an abort marker.
func (r *replayer) skipWithMarkers(s Span, cause error) error {
	err := r.skip(s, cause)
	if err == nil && !r.wanted.skips(s) {
		r.abortLost()
	}
	return err
}

// skip gives up some offsets if cause shows that they are lost for good. Otherwise it fails.
func (r *replayer) skip(s Span, cause error) error {
	if !lost(cause) {
		return cause
	}
	// A cluster that still runs deletes the manifest before the objects that it has replaced.
	if _, err := r.source.files.findManifest(r.ctx, r.source.manifest.id); err != nil {
		return err
	}
	switch n := len(r.unreadable); {
	case r.wanted.skips(s):
	case n > 0 && r.unreadable[n-1].End == s.First:
		r.unreadable[n-1].End = s.End
	default:
		r.unreadable = append(r.unreadable, s)
	}
	return nil
}
