package remotedir

import (
	"io"
	"slices"
)

// windowStep is how far a window reads ahead, and how much it keeps behind a read.
const windowStep = 1 << 20

// window gives the deserializers, which read by offset but nearly always forwards, a
// stream. A read before what is buffered opens the stream again.
type window struct {
	open func(offset int64) (io.ReadCloser, error)
	// seeks says that opening at an offset is cheaper than reading up to it.
	seeks bool

	stream io.ReadCloser
	err    error // that ended stream
	start  int64 // offset of buf
	buf    []byte
}

func (w *window) ReadAt(p []byte, offset int64) (int, error) {
	if w.stream == nil || offset < w.start || w.seeks && offset > w.end()+4*windowStep {
		w.close()
		stream, err := w.open(offset)
		if err != nil {
			return 0, err
		}
		w.stream, w.err, w.start, w.buf = stream, nil, offset, w.buf[:0]
	}
	for w.end() < offset+int64(len(p)) && w.err == nil {
		if drop := min(offset-windowStep-w.start, int64(len(w.buf))); drop > 0 {
			w.buf, w.start = w.buf[:copy(w.buf, w.buf[drop:])], w.start+drop
		}
		w.fill()
	}
	n := copy(p, w.buf[min(offset, w.end())-w.start:])
	if n < len(p) {
		return n, w.err
	}
	return n, nil
}

func (w *window) fill() {
	w.buf = slices.Grow(w.buf, windowStep)
	for full := len(w.buf) + windowStep; len(w.buf) < full && w.err == nil; {
		var n int
		n, w.err = w.stream.Read(w.buf[len(w.buf):full])
		w.buf = w.buf[:len(w.buf)+n]
	}
}

func (w *window) end() int64 { return w.start + int64(len(w.buf)) }

func (w *window) close() {
	if w.stream != nil {
		_ = w.stream.Close() // it was only read
		w.stream = nil
	}
}
