package record

import (
	"errors"
	"io"

	"github.com/sluicehq/sluice/persistence/record/internal/lz4frame"
)

// lz4Reader reads a frame with the limit and the errors of an expansion.
type lz4Reader struct {
	frame  *lz4frame.Frame
	buf    []byte // has room for a block
	unread []byte
	n      int
}

// next returns some bytes or an error. They are valid until the next call.
func (r *lz4Reader) next() (block []byte, err error) {
	for len(block) == 0 && err == nil {
		block, err = r.frame.Next(r.buf)
	}
	if r.n += len(block); r.n > expandedMax {
		return nil, errExpands
	}
	if err != nil && !errors.Is(err, io.EOF) {
		err = LZ4.invalid(err)
	}
	return block, err
}

func (r *lz4Reader) Read(p []byte) (n int, err error) {
	if len(r.unread) == 0 {
		r.unread, err = r.next()
	}
	n = copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, err
}
