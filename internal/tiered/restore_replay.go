package tiered

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// Replay passes the batches that end in (from, to] to use, a block at a time; use may keep them.
// It goes on after an object that is missing or damaged, and returns those.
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
	pieces, footerErr := piecesOf(o, func(o Extent) (*footer, error) { return r.source.files.getFooter(r.ctx, o) })
	if footerErr != nil {
		if err := r.flush(); err != nil {
			return err
		}
		return r.skip(o, footerErr)
	}
	for _, p := range pieces {
		if r.wanted.skips(p.Span) || r.skipped(o) {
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

func (r *replayer) flush() (err error) {
	group := r.pending
	r.pending = nil
	for _, d := range r.source.files.getGroup(r.ctx, group) {
		switch {
		case r.skipped(d.piece.object):
		case d.err != nil:
			err = r.skip(d.piece.object, d.err)
		default:
			from, to := max(r.wanted.from, d.piece.First), min(r.wanted.to, d.piece.End)
			err = r.use(slices.DeleteFunc(slices.Collect(d.batches.all), func(b record.Batch) bool {
				return IsGap(b) || b.LastOffset() < from || b.LastOffset() >= to
			}))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// skip gives up the rest of o if cause shows that it is lost for good. Otherwise it fails.
func (r *replayer) skip(o Extent, cause error) error {
	if !lost(cause) && !r.source.files.isTruncated(r.ctx, o) {
		return cause
	}
	// A cluster that still runs deletes the manifest before the objects that it has replaced.
	_, err := r.source.files.findManifest(r.ctx, r.source.manifest.id)
	if err == nil {
		r.unreadable = append(r.unreadable, o.Span)
	}
	return err
}

func (r *replayer) skipped(o Extent) bool {
	return len(r.unreadable) > 0 && r.unreadable[len(r.unreadable)-1] == o.Span
}
