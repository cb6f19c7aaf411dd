package stall

import (
	"context"
	"io"
	"time"
)

// A server gives a client StepTime for each StepBytes of a request, which is one TLS record.
// That is 2 kbit/s. It cannot wait for any trickle, since the request holds its memory.
const (
	StepBytes = 16 << 10
	StepTime  = time.Minute
)

// NewReader is for a server that reads a request from in. It sets the read deadline of the
// connection StepTime ahead, now and after each StepBytes. The caller clears it.
func NewReader(in io.Reader, setDeadline func(time.Time) error) io.Reader {
	r := &reader{in: in, setDeadline: setDeadline}
	r.renew()
	return r
}

type reader struct {
	in          io.Reader
	setDeadline func(time.Time) error
	read        int // since the deadline was set
}

func (r *reader) renew() {
	r.read = 0
	_ = r.setDeadline(time.Now().Add(StepTime)) // a closed connection fails the read
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.in.Read(p)
	r.read += n
	if r.read >= StepBytes && err == nil {
		r.renew()
	}
	return n, err
}

// Interruptible makes r end with ctx, however far a few compressed bytes expand.
func Interruptible(ctx context.Context, r io.Reader) io.Reader { return interruptible{ctx, r} }

type interruptible struct {
	ctx context.Context
	r   io.Reader
}

func (i interruptible) Read(p []byte) (int, error) {
	if err := i.ctx.Err(); err != nil {
		return 0, err
	}
	return i.r.Read(p)
}
