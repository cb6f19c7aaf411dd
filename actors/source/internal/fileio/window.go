package fileio

import (
	"io"
	"slices"
)

// windowStep is how far a window reads ahead, and how much it keeps behind a read.
const windowStep = 1 << 20

// Window gives readers, which read by offset but nearly always forwards, a
// stream. A read before what is buffered opens the stream again.
type Window struct {
	Open func(offset int64) (io.ReadCloser, error)
	// Seeks says that opening at an offset is cheaper than reading up to it.
	Seeks bool

	stream io.ReadCloser
	err    error // that ended stream
	start  int64 // offset of buf
	buf    []byte
}

// ReadAt implements io.ReaderAt.
func (w *Window) ReadAt(p []byte, offset int64) (int, error) {
	if w.stream == nil || offset < w.start || w.Seeks && offset > w.end()+4*windowStep {
		w.closeStream()
		stream, err := w.Open(offset)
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

func (w *Window) fill() {
	w.buf = slices.Grow(w.buf, windowStep)
	for full := len(w.buf) + windowStep; len(w.buf) < full && w.err == nil; {
		var n int
		n, w.err = w.stream.Read(w.buf[len(w.buf):full])
		w.buf = w.buf[:len(w.buf)+n]
	}
}

func (w *Window) end() int64 { return w.start + int64(len(w.buf)) }

// Size reads the stream to its end, which stays buffered. Seeks must not be set.
func (w *Window) Size() (int64, error) {
	var err error
	for err == nil {
		_, err = w.ReadAt(make([]byte, 1), w.end())
	}
	if err == io.EOF {
		err = nil
	}
	return w.end(), err
}

// Close closes the stream and frees the buffer; the next read starts again.
func (w *Window) Close() {
	w.closeStream()
	w.start, w.buf = 0, nil
}

func (w *Window) closeStream() {
	if w.stream != nil {
		_ = w.stream.Close() // it was only read
		w.stream = nil
	}
}
