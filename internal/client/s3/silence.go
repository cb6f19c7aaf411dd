package s3

import (
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
)

// Silence is for how long the slowest request in flight has neither sent a byte nor had a
// response. It shows a frozen store long before the request times out.
func (c *Client) Silence() (longest time.Duration) {
	c.silence.requests.Range(func(request, _ any) bool {
		longest = max(longest, request.(*progress).silence())
		return true
	})
	return longest
}

// An upload counts for Uploading while it is older than slowUpload, and has moved more recently.
const slowUpload = 5 * time.Second

// Uploading reports whether an upload is filling a slow link, so that other requests may be late.
func (c *Client) Uploading() (found bool) {
	c.silence.requests.Range(func(request, _ any) bool {
		p := request.(*progress)
		found = p.conn.Load() != nil && time.Since(p.began) > slowUpload && p.silence() < slowUpload/2
		return !found
	})
	return found
}

// silenceWatch is a transport that knows the progress of its requests.
type silenceWatch struct {
	next     http.RoundTripper
	requests sync.Map // of *progress
}

func (w *silenceWatch) RoundTrip(r *http.Request) (*http.Response, error) {
	p := &progress{ReadCloser: r.Body, began: time.Now()}
	p.last.Store(new(time.Now()))
	if r.Body != nil && r.Body != http.NoBody {
		trace := &httptrace.ClientTrace{GotConn: func(info httptrace.GotConnInfo) { p.conn.Store(&info.Conn) }}
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), trace)) // a copy: a transport must not change the request
		r.Body = p
	}
	w.requests.Store(p, nil)
	defer w.requests.Delete(p)
	return w.next.RoundTrip(r)
}

// progress is a request's body, and when the transport last read from it.
type progress struct {
	io.ReadCloser
	last  atomic.Pointer[time.Time]
	began time.Time
	conn  atomic.Pointer[net.Conn] // nil without a body
}

// silence also asks the connection, whose buffer may take minutes to drain after the last read.
func (p *progress) silence() time.Duration {
	silence := time.Since(*p.last.Load())
	if conn := p.conn.Load(); conn != nil {
		silence = min(silence, time.Since(stall.LastMoved(*conn)))
	}
	return silence
}

func (p *progress) Read(b []byte) (int, error) {
	p.last.Store(new(time.Now()))
	return p.ReadCloser.Read(b)
}
