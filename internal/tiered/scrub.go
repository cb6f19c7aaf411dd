package tiered

import (
	"errors"
	"fmt"
	"io"

	"github.com/sluicehq/sluice/persistence/record"
)

// Scrub verifies the first few pieces that overlap [from, to), and with an object's first block its footer,
// past the cache. It returns the offsets that it has covered, and the bytes that it has read. The
// error matches ErrDamaged if the store has answered, and those offsets cannot be read.
func (r Reader) Scrub(from, to record.Offset) (covered Span, err error) {
	from, to = max(from, r.head.Start), min(to, r.head.End)
	if from >= to {
		return Span{First: from, End: to}, nil
	}
	group, covered, err := r.nextToScrub(selection{from: from, to: to})
	if len(group) > 0 { // an error beyond them is the next step's
		covered, err = r.scrubGroup(group)
	}
	switch {
	case errors.Is(err, ErrDamaged):
	case lost(err), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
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

// scrubGroup returns the first piece that fails, or else all of them.
func (r Reader) scrubGroup(group pieceGroup) (covered Span, err error) {
	covered = Span{First: group[0].First, End: group[len(group)-1].End}
	for _, d := range r.getGroup(r.ctx, group) {
		record.PutBuffer(d.batches)
		covered.Bytes += d.piece.Size
		if d.err != nil && err == nil {
			covered.First, covered.End, err = d.piece.First, d.piece.End, d.err
		}
	}
	return covered, err
}
