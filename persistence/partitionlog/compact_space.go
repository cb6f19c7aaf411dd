package partitionlog

import (
	"context"
	"errors"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// SpaceError is the error of a pass whose copy does not fit on the disk. It wraps persistence.ErrNoSpace.
type SpaceError struct {
	CopyBytes int64 // an estimate
	Err       error
}

func (e *SpaceError) Error() string { return e.Err.Error() }
func (e *SpaceError) Unwrap() error { return e.Err }

// beginRewrite reserves the space for the copy. If the whole range would not fit, it first measures
// what stays, so that a pass that cannot fit copies nothing.
func (r *passRun) beginRewrite(ctx context.Context, p *Pass) (err error) {
	err = r.log.Entries(max(p.From, r.log.Start()), func(e persistence.Entry) bool {
		if e.Last < p.To {
			r.copyBytes += int64(e.Bytes) + persistence.RewriteOverhead
		}
		return e.Last < p.To
	})
	if err != nil {
		return err
	}
	if p.rewrite, err = r.log.RewriteIn(r.copy, r.copyBytes, p.To); !errors.Is(err, persistence.ErrNoSpace) {
		return err
	}
	if r.copyBytes, err = r.measure(ctx, p.Range); err == nil {
		p.rewrite, err = r.log.RewriteIn(r.copy, r.copyBytes, p.To)
	}
	return err
}

// measure returns the disk space that the cleaned batches would take.
func (r *passRun) measure(ctx context.Context, of Range) (bytes int64, err error) {
	trial := *r.cleaner
	err = r.eachCleaned(ctx, &trial, of, func(_ persistence.Entry, out record.Batch) error {
		if out != nil {
			bytes += int64(len(out)) + persistence.RewriteOverhead
		}
		return nil
	})
	return bytes, err
}

// checkSpace fails once records need the space that the pass has borrowed.
func (r *passRun) checkSpace() error {
	if err := r.copy.Take(0); err != nil || r.spill == nil {
		return err
	}
	return r.spill.space.Take(0)
}
