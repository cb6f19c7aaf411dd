package tiered

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// Replay passes the batches that end in (from, to] to use, a block at a time; use may keep them.
// It goes on after batches that are missing or damaged, and returns their offsets.
func (r Recoverable) Replay(ctx context.Context, from, to record.Offset, use func([]record.Batch) error) (unreadable []Span, err error) {
	if !r.Found() {
		return nil, nil
	}
	p := replayer{source: r, ctx: ctx, wanted: selection{from: from, to: to}, use: use}
	err = Reader{files: r.files, ctx: ctx}.walk(r.manifest.Manifest, p.wanted, p.addObject)
	if flushErr := p.flush(); err == nil {
		err = flushErr
	}
	return p.unreadable, err
}

// replayer downloads several pieces at a time, and uses them in order.
type replayer struct {
	source Recoverable
	ctx    context.Context
	wanted selection
	use    func([]record.Batch) error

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
		return r.skip(o.Span, footerErr)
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
	case d.err != nil:
		return r.skip(d.piece.Span, d.err)
	case d.abortedLost, len(d.unreadable) > 0 && len(d.aborted) > 0:
		// An abort marker may be lost, and then the producer's next commit would cover its records.
		return r.skip(d.piece.Span, ErrDamaged)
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
