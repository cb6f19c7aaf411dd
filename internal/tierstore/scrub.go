package tierstore

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluicehq/sluice/persistence/record"
)

// Scrub verifies the first few pieces that overlap [from, to), and with an object's first block its footer,
// past the cache. It returns the offsets that it has covered, and the bytes that it has read. The
// error matches ErrDamaged if the store has answered, and what it has of those offsets is damaged.
func (r Reader) Scrub(from, to record.Offset) (covered Span, err error) {
	from, to = max(from, r.head.Start), min(to, r.head.End)
	if from >= to {
		return Span{First: from, End: to}, nil
	}
	group, covered, err := r.nextToScrub(selection{from: from, to: to})
	if len(group) > 0 { // an error beyond them is the next step's
		covered, err = r.scrubGroup(group, from)
	}
	switch {
	case errors.Is(err, ErrDamaged):
	case lost(err), isEOF(err):
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return covered, err
}

// nextToScrub returns the first pieces of s. If there are none, err applies to the offsets of rest.
func (r Reader) nextToScrub(s selection) (group pieceGroup, rest Span, err error) {
	rest = Span{First: s.from, End: s.to}
	m, err := r.manifest()
	if err != nil {
		return nil, rest, err
	}
	footerOf := func(o Extent) (*footer, error) {
		if s.from <= max(o.First, r.head.Start) {
			return r.findFooter(r.ctx, o)
		}
		return r.footer(o)
	}
	err = r.walk(m.Manifest, s, func(o Extent) error {
		rest = Span{First: o.First, End: o.End}
		pieces, err := piecesOf(o, footerOf)
		for _, p := range pieces {
			if s.skips(p.Span) {
				continue
			}
			if group = append(group, p); group.full() {
				return errStop
			}
		}
		return err
	})
	return group, rest, err
}

// scrubGroup returns the first offsets that fail, of those that end after from; or else all of them.
func (r Reader) scrubGroup(group pieceGroup, from record.Offset) (covered Span, err error) {
	covered = Span{First: group[0].First, End: group[len(group)-1].End}
	for _, d := range r.getGroup(r.ctx, group) {
		record.PutBuffer(d.batches)
		covered.Bytes += d.piece.Size
		if err != nil {
			continue
		}
		if s, ok := d.next(from); ok {
			covered.First, covered.End, err = s.First, s.End, d.cause
		} else if cause := cmp.Or(d.err, d.cause); cause != nil && len(d.unreadable) == 0 {
			covered.First, covered.End, err = d.piece.First, d.piece.End, cause
		}
	}
	return covered, err
}
