package s3

import (
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// Silence is for how long the slowest request in flight has neither sent a byte nor had a
// response. It shows a frozen store long before the request times out.
func (c *Client) Silence() (longest time.Duration) {
	c.silence.requests.Range(func(request, _ any) bool {
		longest = max(longest, time.Since(*request.(*progress).last.Load()))
		return true
	})
	return longest
}

// silenceWatch is a transport that knows the progress of its requests.
type silenceWatch struct {
	next     http.RoundTripper
	requests sync.Map // of *progress
}

func (w *silenceWatch) RoundTrip(r *http.Request) (*http.Response, error) {
	p := &progress{ReadCloser: r.Body}
	p.last.Store(new(time.Now()))
	if r.Body != nil && r.Body != http.NoBody {
		r = r.WithContext(r.Context()) // a copy: a transport must not change the request
		r.Body = p
	}
	w.requests.Store(p, nil)
	defer w.requests.Delete(p)
	return w.next.RoundTrip(r)
}

// progress is a request's body, and when the transport last read from it.
type progress struct {
	io.ReadCloser
	last atomic.Pointer[time.Time]
}

func (p *progress) Read(b []byte) (int, error) {
	p.last.Store(new(time.Now()))
	return p.ReadCloser.Read(b)
}
