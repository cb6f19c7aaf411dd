package compression

import (
	"bytes"
	"io"
	"sync"

	"github.com/klauspost/compress/zstd"
)

// AppendFunc appends src to dst, compressed and complete in itself.
type AppendFunc func(dst, src []byte) []byte

// Encoder is a codec with its options. It is safe for concurrent use. It pools its writers,
// whose tables take hundreds of KiB; one in the pool refers to no caller's output.
type Encoder struct{ writers sync.Pool }

// stream is a library's writer.
type stream interface {
	io.WriteCloser
	Reset(io.Writer)
}

func newEncoder(newStream func() (stream, error)) *Encoder {
	e := new(Encoder)
	e.writers.New = func() any { return &writer{stream: must(newStream()), pool: &e.writers} }
	return e
}

func byLevel[L ~int](highest L, encoder func(L) *Encoder) (all []*Encoder) {
	for level := range highest + 1 {
		all = append(all, encoder(level))
	}
	return all
}

// Append is an AppendFunc.
func (e *Encoder) Append(dst, src []byte) []byte {
	w := e.writers.Get().(*writer)
	defer e.writers.Put(w)
	return w.append(dst, src)
}

// Dedicated is Append with a writer of its own, which it keeps from the first call on. Only for
// zstd is the result safe for concurrent use.
func (e *Encoder) Dedicated() AppendFunc {
	own := sync.OnceValue(e.writers.New)
	return func(dst, src []byte) []byte { return own().(*writer).append(dst, src) }
}

// NewWriter starts a stream into out. Close it at most once: that returns it to the pool.
func (e *Encoder) NewWriter(out io.Writer) io.WriteCloser {
	w := e.writers.Get().(*writer)
	w.Reset(out)
	return w
}

type writer struct {
	stream
	pool *sync.Pool
	out  bytes.Buffer // of append; clearing it is cheaper than a second Reset
}

func (w *writer) append(dst, src []byte) []byte {
	if z, ok := w.stream.(*zstd.Encoder); ok {
		return z.EncodeAll(src, dst)
	}
	w.out = *bytes.NewBuffer(dst)
	w.Reset(&w.out)
	_, _ = w.Write(src) // writing to memory does not fail
	_ = w.stream.Close()
	dst, w.out = w.out.Bytes(), bytes.Buffer{}
	return dst
}

func (w *writer) Close() error {
	if err := w.stream.Close(); err != nil {
		return err
	}
	w.Reset(nil)
	w.pool.Put(w)
	return nil
}

// Decoder opens a compressed stream. Close the result at most once, since it may return to a
// pool. That does not close the input.
type Decoder func(io.Reader) (io.ReadCloser, error)

func infallible[R io.Reader](open func(io.Reader) R) Decoder {
	return func(in io.Reader) (io.ReadCloser, error) { return io.NopCloser(open(in)), nil }
}

type resetReader interface {
	io.Reader
	Reset(io.Reader) error
}

func pooled(newReader func() resetReader) Decoder {
	pool := new(sync.Pool)
	pool.New = func() any { return &reader{resetReader: newReader(), pool: pool} }
	return func(in io.Reader) (io.ReadCloser, error) {
		r := pool.Get().(*reader)
		if err := r.Reset(in); err != nil {
			_ = r.Close()
			return nil, err
		}
		return r, nil
	}
}

type reader struct {
	resetReader
	pool  *sync.Pool
	empty bytes.Reader // replaces the caller's input; gzip does not take nil
}

func (r *reader) Close() error {
	_ = r.Reset(&r.empty)
	r.pool.Put(r)
	return nil
}

// must is for errors that only a bug can cause, such as an invalid option.
func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}
