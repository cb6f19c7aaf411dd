// Package http is the http source: it stores the events of a request, JSON or blob,
// before it answers.
package http

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/internal/jvm"
	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const (
	httpHeaderTime = 5 * time.Second
	httpHeaderMax  = 64 << 10
	// httpMemoryMax bounds the buffers of all requests that are being read.
	httpMemoryMax = 256 << 20
	// httpFirstBuffer bounds what is allocated because a client says so.
	httpFirstBuffer = 1 << 20
)

// httpSource makes records of HTTP requests. The records of one request are
// stored together, and the answer is 200 only once they are.
type httpSource struct {
	netio.Endpoint
	address string
	tls     *tls.Config
	handler httpHandler
	java    *javaHandler // the same, if it is a Java class
	idle    time.Duration
	env     api.Env

	out     api.Out
	running context.Context // Run's
	gate    sync.RWMutex    // held by requests; locked for good when Run ends
	memory  netio.Budget    // of the requests that are being read
}

func New(s topologies.Settings, env api.Env) (api.Source, error) {
	config, err := tlsprops.Server(s)
	if err != nil {
		return nil, err
	}
	kind, ok := s.Kind().Set().Lookup(kinds.Handler, s.String("handler"))
	if !ok {
		s.Fail("handler", fmt.Sprintf("%q is neither json, blob nor a Java class on the class path", s.String("handler")))
		return nil, s.Err()
	}
	h := &httpSource{
		Endpoint: netio.NewEndpoint(), env: env, tls: config, idle: s.Duration("ServerConnector.idleTimeout"),
		address: netio.ListenAddress(s.String("bind"), s.Int("port")),
	}
	h.memory.Max = httpMemoryMax
	if _, java := javaclass.Of(kind); java {
		h.java = newJavaHandler(s.Sub("handler.", kind), s.Int64("maxRequestBytes"), env)
		h.handler = h.java
	} else if kind.Name == "blob" {
		h.handler = newBlobHandler(s.Sub("handler.", kind))
	} else {
		h.handler = newJSONHandler(s.Int64("maxRequestBytes"), env)
	}
	return h, s.Err()
}

func (h *httpSource) Run(ctx context.Context, out api.Out) (err error) {
	if h.java != nil {
		if h.java.plugin, err = jvm.Supervise(ctx, h.java.spec); err != nil {
			return err
		}
		defer h.java.plugin.Close()
	}
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", h.address)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	h.out, h.running = out, ctx
	server := &http.Server{
		Handler: h, TLSConfig: h.tls, ReadHeaderTimeout: httpHeaderTime, IdleTimeout: h.idle, MaxHeaderBytes: httpHeaderMax,
		ErrorLog: slog.NewLogLogger(h.env.Log.Handler(), slog.LevelDebug),
	}
	h.Bind(ln.Addr())
	h.env.Log.Info("listening", "address", ln.Addr().String(), "tls", h.tls != nil)
	defer context.AfterFunc(ctx, func() { server.Close() })()
	counted := &countedListener{Listener: ln, open: &h.env.Counters.OpenConnections}
	if h.tls != nil {
		err = server.ServeTLS(counted, "", "")
	} else {
		err = server.Serve(counted)
	}
	server.Close()
	h.gate.Lock()
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("serve: %w", err)
}

func (h *httpSource) Settled(api.Checkpoint) {}

func (h *httpSource) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !h.gate.TryRLock() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	defer h.gate.RUnlock()
	defer api.Recover(h.running) // the server would only log it
	switch r.Method {
	case http.MethodPost, http.MethodGet, http.MethodHead:
	case http.MethodTrace, http.MethodOptions:
		http.Error(w, "method is forbidden; send events with POST", http.StatusForbidden)
		return
	default:
		w.Header().Set("Allow", "GET, POST")
		http.Error(w, "method not allowed; send events with POST", http.StatusMethodNotAllowed)
		return
	}
	err := h.take(w, r)
	if err == nil {
		return // 200, without a body
	}
	status := http.StatusServiceUnavailable
	if told, ok := errors.AsType[*httpError](err); ok {
		status = told.status
	}
	if status == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	http.Error(w, err.Error(), status)
}

// take reads, cuts and stores one request. An error without a status is that of
// the channel.
func (h *httpSource) take(w http.ResponseWriter, r *http.Request) error {
	batch := &netio.Charged{Slab: record.NewSlab(int(min(max(r.ContentLength, 0), httpFirstBuffer)) + 1024), Budget: &h.memory}
	defer batch.Settle()
	err := h.read(w, r, batch)
	if err == nil {
		err = h.handler.events(r, batch.Slab)
	}
	if err != nil {
		batch.Release()
		h.count(err)
		return err
	}
	if batch.Len() == 0 {
		batch.Release()
		return nil
	}
	batch.SetTime(time.Now().UnixMilli())
	err = h.out.Store(h.running, batch.Slab)
	if errors.Is(err, api.ErrBatchTooLarge) { // it would never be taken
		return &httpError{http.StatusRequestEntityTooLarge, err}
	}
	return err
}

func (h *httpSource) count(err error) {
	var told *httpError
	if errors.As(err, &told) && told.status == http.StatusInternalServerError {
		h.env.Counters.GenericProcessingFail.Add(1)
		return
	}
	h.env.Counters.EventReadFail.Add(1)
	if told != nil && told.status == http.StatusBadRequest {
		h.env.Counters.Malformed.Add(1)
	}
}

// read claims the request's body for batch.
func (h *httpSource) read(w http.ResponseWriter, r *http.Request, batch *netio.Charged) error {
	limit := min(h.handler.limit(), httpMemoryMax-httpFirstBuffer) // more would be told to retry for ever
	if r.ContentLength > limit {
		return refused(http.StatusRequestEntityTooLarge, "request exceeds the limit of %d bytes; send smaller requests", limit)
	}
	body := stall.NewReader(http.MaxBytesReader(w, r.Body, limit), http.NewResponseController(w).SetReadDeadline)
	encoding := strings.ToLower(r.Header.Get("Content-Encoding"))
	if h.java != nil {
		encoding = "" // as under Flume, the handler unpacks the body
	}
	switch encoding {
	case "", "identity":
	case "gzip", "x-gzip":
		unpack, err := compression.OpenPooledGzip(body)
		if err != nil {
			return readError(err, limit)
		}
		defer func() { _ = unpack.Close() }()
		body = unpack
	case "deflate":
		var err error
		if body, err = inflate(body); err != nil {
			return readError(err, limit)
		}
	default:
		return refused(http.StatusUnsupportedMediaType, "unsupported content encoding %q; use gzip, deflate or none", encoding)
	}
	for {
		tail := batch.Tail(512)
		if tail == nil {
			return refused(http.StatusServiceUnavailable, "too many large requests at once; retry later")
		}
		n, err := body.Read(tail)
		batch.Advance(n)
		switch {
		case int64(len(batch.Buffer())) > limit:
			return refused(http.StatusRequestEntityTooLarge, "request exceeds the limit of %d bytes; send smaller requests", limit)
		case err == io.EOF:
			return nil
		case err != nil:
			return readError(err, limit)
		}
	}
}

// readError gives a failed read its status.
func readError(err error, limit int64) error {
	var tooLarge *http.MaxBytesError
	var timeout net.Error
	switch {
	case errors.As(err, &tooLarge):
		return refused(http.StatusRequestEntityTooLarge, "request exceeds the limit of %d bytes; send smaller requests", limit)
	case errors.As(err, &timeout) && timeout.Timeout():
		return refused(http.StatusRequestTimeout, "timed out reading the request")
	}
	return refused(http.StatusBadRequest, "read the request: %w", err)
}

// countedListener counts its open connections and refuses those beyond
// ConnectionsMax.
type countedListener struct {
	net.Listener
	open *atomic.Int64
}

func (l *countedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if l.open.Load() >= netio.ConnectionsMax {
			conn.Close()
			continue
		}
		l.open.Add(1)
		return &countedConn{Conn: conn, open: l.open}, nil
	}
}

// countedConn is counted until it is closed.
type countedConn struct {
	net.Conn
	open   *atomic.Int64
	closed atomic.Bool
}

func (c *countedConn) Close() error {
	if !c.closed.Swap(true) {
		c.open.Add(-1)
	}
	return c.Conn.Close()
}
