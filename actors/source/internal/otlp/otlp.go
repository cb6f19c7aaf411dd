// Package otlp is the otlp source: it receives logs by OTLP/HTTP, and stores them before it answers.
package otlp

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/sluicehq/sluice/actors/internal/otlp"
	"github.com/sluicehq/sluice/actors/internal/tlsprops"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/encoding/compression"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

const (
	headerTimeout  = 5 * time.Second
	requestTimeout = time.Minute
	idleTimeout    = 2 * time.Minute // longer than the clients', so that they close first
	headerBytesMax = 64 << 10
)

type source struct {
	netio.Endpoint
	env      api.Env
	address  string
	tls      *tls.Config
	token    string
	maxBytes int64

	reading  netio.Budget        // the bodies of all requests
	decoding *semaphore.Weighted // what they may decode to
}

// New makes an otlp source.
func New(settings topologies.Settings, env api.Env) (api.Source, error) {
	config, err := tlsprops.Server(settings)
	if err != nil {
		return nil, err
	}
	s := &source{
		Endpoint: netio.NewEndpoint(), env: env, tls: config, address: netio.ListenAddress(settings.String("bind"), settings.Int("port")),
		token: strings.TrimSpace(settings.String("token")), maxBytes: settings.Int64("maxRequestBytes"), decoding: semaphore.NewWeighted(decodingMax),
	}
	// A variable that is not set must not leave the source open, or with a token that anyone can guess.
	if settings.Has("token") && s.token == "" || strings.Contains(s.token, "${") {
		settings.Fail("token", "it is empty or names a variable that is not set; set it, or remove it to accept every client")
	}
	s.reading.Max = readingMax
	return s, settings.Err()
}

func (s *source) Settled(api.Checkpoint) {}

func (s *source) Run(ctx context.Context, out api.Out) error {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", s.address)
	if err != nil {
		return fmt.Errorf("listen: %w", err)
	}
	// With HTTP/1 alone, no handler outlives its connection.
	var connections sync.WaitGroup
	server := &http.Server{
		TLSConfig: s.tls, Protocols: new(http.Protocols), MaxHeaderBytes: headerBytesMax,
		ReadHeaderTimeout: headerTimeout, ReadTimeout: requestTimeout, IdleTimeout: idleTimeout,
		ErrorLog: slog.NewLogLogger(s.env.Log.Handler(), slog.LevelDebug),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.serve(ctx, out, w, r)
		}),
		ConnState: func(conn net.Conn, state http.ConnState) {
			switch state {
			case http.StateNew:
				if connections.Add(1); s.env.Counters.OpenConnections.Add(1) > netio.ConnectionsMax {
					_ = conn.Close()
				}
			case http.StateClosed:
				s.env.Counters.OpenConnections.Add(-1)
				connections.Done()
			}
		},
	}
	server.Protocols.SetHTTP1(true)
	s.Bind(ln.Addr())
	s.env.Log.Info("listening", "address", ln.Addr().String(), "tls", s.tls != nil)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if s.tls != nil {
		err = server.ServeTLS(ln, "", "")
	} else {
		err = server.Serve(ln)
	}
	_ = server.Close()
	connections.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("serve: %w", err)
}

// refusal is an error that a retry cannot fix. Any other is answered with 503.
type refusal struct {
	status int
	error
}

func refuse(status int, format string, args ...any) error {
	return refusal{status, fmt.Errorf(format, args...)}
}

func (s *source) serve(ctx context.Context, out api.Out, w http.ResponseWriter, r *http.Request) {
	encoding, badType := otlp.EncodingOf(r.Header.Get("Content-Type"))
	var partial otlp.Partial
	err := errors.New("internal error") // stays after a panic, which must not be answered with 200
	func() {
		defer api.Recover(ctx)
		switch {
		case !s.authorized(r):
			w.Header().Set("WWW-Authenticate", "Bearer")
			err = refuse(http.StatusUnauthorized, "send the source's token in the Authorization header, after Bearer")
		case r.URL.Path != otlp.Path:
			err = refuse(http.StatusNotFound, "only logs are accepted, at %s", otlp.Path)
		case r.Method != http.MethodPost:
			w.Header().Set("Allow", http.MethodPost)
			err = refuse(http.StatusMethodNotAllowed, "send logs with POST")
		case badType != nil:
			err = refusal{http.StatusUnsupportedMediaType, badType}
		default:
			r.Body = io.NopCloser(stall.NewReader(r.Body, http.NewResponseController(w).SetReadDeadline))
			partial, err = s.receive(ctx, out, encoding, r)
		}
	}()
	status, body := http.StatusOK, encoding.EncodeResponse(partial)
	if refused, ok := errors.AsType[refusal](err); ok {
		status, body = refused.status, encoding.EncodeStatus(err.Error())
		s.env.Counters.EventReadFail.Add(1)
		s.env.Log.Debug("refused a request", "peer", r.RemoteAddr, "status", status, "err", err)
	} else if err != nil {
		status, body = http.StatusServiceUnavailable, encoding.EncodeStatus(err.Error())
		w.Header().Set("Retry-After", "1")
	}
	w.Header().Set("Content-Type", string(encoding))
	w.WriteHeader(status)
	_, _ = w.Write(body) // a client that is gone sends again
}

func (s *source) authorized(r *http.Request) bool {
	if s.token == "" {
		return true
	}
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	got, want := sha256.Sum256([]byte(token)), sha256.Sum256([]byte(s.token))
	return strings.EqualFold(scheme, "Bearer") && subtle.ConstantTimeCompare(got[:], want[:]) == 1
}

const (
	// readingMax bounds the bodies of all requests.
	readingMax = 256 << 20
	// decodingMax bounds the bodies that are decoded at once; a larger one is decoded alone.
	// A decoded request takes about ten times its size, and one of empty records far more.
	decodingMax = 4 << 20
	// eventBytesMax bounds the events of a request, each of which has a copy of its resource.
	eventBytesMax = 128 << 20
)

var errBusy = errors.New("too many large requests at once; retry later")

func (s *source) receive(ctx context.Context, out api.Out, encoding otlp.Encoding, r *http.Request) (otlp.Partial, error) {
	body := &netio.Charged{Slab: record.NewSlab(int(min(max(r.ContentLength, 0), 1<<20)) + 1024), Budget: &s.reading}
	defer body.Release()
	defer body.Settle()
	if err := s.read(r, body); err != nil {
		return otlp.Partial{}, err
	}
	weight := min(int64(len(body.Buffer())), decodingMax)
	if err := s.decoding.Acquire(r.Context(), weight); err != nil {
		return otlp.Partial{}, errBusy
	}
	defer s.decoding.Release(weight)
	request, err := encoding.Decode(body.Buffer())
	if errors.Is(err, otlp.ErrTooMany) {
		return otlp.Partial{}, refuse(http.StatusRequestEntityTooLarge, "%w; send smaller batches", err)
	}
	if err != nil {
		s.env.Counters.Malformed.Add(1)
		return otlp.Partial{}, refuse(http.StatusBadRequest, "not an ExportLogsServiceRequest in %s: %w", encoding, err)
	}
	events, partial := request.Events(time.Now())
	if sizeOf(events) > eventBytesMax {
		return otlp.Partial{}, refuse(http.StatusRequestEntityTooLarge, "with their resource attributes the log records exceed %d bytes; send smaller batches", eventBytesMax)
	}
	if err := store(ctx, out, events, &partial); err != nil {
		return otlp.Partial{}, err
	}
	s.env.Counters.Malformed.Add(partial.Rejected)
	return partial, nil
}

// read puts the decompressed body into a buffer.
func (s *source) read(r *http.Request, into *netio.Charged) (err error) {
	tooLarge := refuse(http.StatusRequestEntityTooLarge, "the request exceeds maxRequestBytes (%d); send smaller batches", s.maxBytes)
	if r.ContentLength > s.maxBytes {
		return tooLarge
	}
	var body io.Reader = http.MaxBytesReader(nil, r.Body, s.maxBytes)
	switch strings.ToLower(r.Header.Get("Content-Encoding")) {
	case "", "identity":
	case "gzip":
		body, err = compression.OpenGzip(body)
	default:
		return refuse(http.StatusUnsupportedMediaType, "the Content-Encoding must be gzip or none")
	}
	for err == nil {
		tail := into.Tail(512)
		if tail == nil {
			return errBusy
		}
		var n int
		n, err = body.Read(tail)
		if into.Advance(n); int64(len(into.Buffer())) > s.maxBytes {
			return tooLarge
		}
	}
	switch {
	case err == io.EOF:
		return nil
	case errors.As(err, new(*http.MaxBytesError)):
		return tooLarge
	case errors.As(err, new(net.Error)): // a client would drop what gets a 4xx
		return fmt.Errorf("read the request: %w", err)
	}
	s.env.Counters.Malformed.Add(1)
	return refuse(http.StatusBadRequest, "read the request: %w", err)
}

func sizeOf(events []otlp.Event) (size int) {
	for i := range events {
		size += events[i].Size()
	}
	return size
}

// store puts the events together if the channels can take that many, else in pieces: a
// client drops a request that is refused as too large, and its batch size is rarely the channel's.
func store(ctx context.Context, out api.Out, events []otlp.Event, partial *otlp.Partial) error {
	for n := len(events); len(events) > 0; {
		n = min(n, len(events))
		batch := record.NewSlab(sizeOf(events[:n]) + batching.Headroom)
		batch.SetTime(time.Now().UnixMilli())
		for i := range n {
			events[i].AppendTo(batch)
		}
		switch err := out.Store(ctx, batch); {
		case err == nil:
			events = events[n:]
		case !errors.Is(err, api.ErrBatchTooLarge):
			return err
		case n > 1:
			n = (n + 1) / 2
		default:
			partial.Rejected++
			partial.Message = cmp.Or(partial.Message, "a log record is larger than the channel")
			events, n = events[1:], len(events)
		}
	}
	return nil
}
