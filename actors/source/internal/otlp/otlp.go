// Package otlp is the otlp source: it receives logs by OTLP/HTTP, and stores them before it answers.
package otlp

import (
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
	"github.com/sluicehq/sluice/actors/source/internal/netio"
	"github.com/sluicehq/sluice/internal/client/stall"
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
