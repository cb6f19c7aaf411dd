package tiered

import (
	"errors"
	"fmt"
	"io"

	"github.com/sluicehq/sluice/persistence/record"
)

// Scrub verifies the first block that ends after from, and with an object's first block its footer,
// past the cache. It returns the offsets that it has covered, and the bytes that it has read. The
// error matches ErrDamaged if the store has answered, and those offsets cannot be read.
func (r Reader) Scrub(from record.Offset) (covered Span, err error) {
	from = max(from, r.head.Start)
	if covered = (Span{First: from, End: r.head.End}); from >= r.head.End {
		return covered, nil
	}
	m, err := r.manifest()
	if err == nil {
		err = r.walk(m.Manifest, selection{from: from, to: r.head.End}, func(o Extent) (err error) {
			if covered, err = r.scrubObject(o, from); err == nil {
				return errStop
			}
			return err
		})
	}
	switch {
	case errors.Is(err, errStop):
		err = nil
	case errors.Is(err, ErrDamaged):
	case lost(err), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	return covered, err
}

func (r Reader) scrubObject(o Extent, from record.Offset) (covered Span, err error) {
	var f *footer
	if from <= max(o.First, r.head.Start) {
		f, err = r.getFooter(r.ctx, o)
	} else {
		f, err = r.footer(o)
	}
	for i := 0; err == nil && i < len(f.Blocks); i++ {
		if b := f.Blocks[i]; b.End > from {
			data, err := r.getBlock(r.ctx, o, b)
			record.PutBuffer(data)
			return Span{First: b.First, End: b.End, Bytes: b.Size}, err
		}
	}
	return Span{First: o.First, End: o.End}, err
}
