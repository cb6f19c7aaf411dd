package s3

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/netip"
	"net/url"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/security/trust"
	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/persistence/record"
)

const (
	maxIdleConnections = 256 // as many as a replay from the tier uses at once
	bodyWriteBytes     = 256 << 10
)

func newTransport(c Config) (*http.Transport, error) {
	t := &http.Transport{
		Proxy: func(r *http.Request) (*url.URL, error) {
			if ip, err := netip.ParseAddr(r.URL.Hostname()); err == nil && ip.IsLinkLocalUnicast() {
				return nil, nil // a role's keys never pass through a proxy
			}
			if c.proxy != nil {
				return c.proxy, nil
			}
			return http.ProxyFromEnvironment(r)
		},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := stall.Dialer(c.Timeout)(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return stallConn{conn, c.Timeout}, nil
		},
		TLSClientConfig:     &tls.Config{MinVersion: tls.VersionTLS12},
		MaxIdleConnsPerHost: maxIdleConnections,
		IdleConnTimeout:     c.Timeout / 2,
		WriteBufferSize:     64 << 10,
		DisableCompression:  true, // objects are read as they are stored
	}
	if c.caBundle != "" {
		pem, err := os.ReadFile(c.caBundle)
		if err != nil {
			return nil, fmt.Errorf("read AWS_CA_BUNDLE: %w", err)
		}
		t.TLSClientConfig.RootCAs = x509.NewCertPool()
		if !t.TLSClientConfig.RootCAs.AppendCertsFromPEM(textfile.Clean(pem)) {
			return nil, fmt.Errorf("AWS_CA_BUNDLE: %s holds no PEM certificate", c.caBundle)
		}
	}
	return trust.Transport(t), nil
}

// stallConn fails when nothing moves in either direction for a timeout. A deadline for
// the whole request would fail a large part on a slow link for ever.
type stallConn struct {
	net.Conn
	timeout time.Duration
}

// NetConn returns the connection whose deadlines move.
func (c stallConn) NetConn() net.Conn { return c.Conn }

func (c stallConn) Read(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // fails only if Read does
	return c.Conn.Read(p)
}

func (c stallConn) Write(p []byte) (int, error) {
	_ = c.SetDeadline(time.Now().Add(c.timeout)) // also extends the pending Read of the response
	return c.Conn.Write(p)
}

// ReadFrom sends a request's body in larger writes than the 32 KiB of io.Copy. net/http checks its length.
func (c stallConn) ReadFrom(body io.Reader) (sent int64, err error) {
	buf := record.GetBuffer(bodyWriteBytes)[:bodyWriteBytes]
	defer record.PutBuffer(buf)
	for {
		n, readErr := io.ReadFull(body, buf)
		if readErr != nil && readErr != io.EOF && readErr != io.ErrUnexpectedEOF {
			return sent, readErr
		}
		if n > 0 {
			n, err = c.Write(buf[:n])
		}
		if sent += int64(n); err != nil || readErr != nil {
			return sent, err
		}
	}
}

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
