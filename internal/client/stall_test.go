package client_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall"
	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// busyUntil is a connection whose kernel reports progress up to a time.
type busyUntil struct {
	net.Conn
	began time.Time
	busy  time.Duration
}

func (b busyUntil) Moved() uint64 { return uint64(min(time.Since(b.began), b.busy)) }

func busyFor(t *testing.T, busy time.Duration) net.Conn {
	near, far := net.Pipe()
	t.Cleanup(func() { _ = far.Close() })
	return busyUntil{near, time.Now(), busy}
}

func TestATimeoutCountsFromTheLastProgress(t *testing.T) {
	const timeout = 8 * time.Second
	waits := map[string]func(net.Conn) error{
		"read": func(conn net.Conn) error {
			c := stall.NewConn(conn)
			_ = c.SetReadDeadline(time.Now().Add(timeout))
			_, err := c.Read(make([]byte, 1))
			return err
		},
		"write": func(conn net.Conn) error {
			c := stall.NewConn(conn)
			_ = c.SetDeadline(time.Now().Add(timeout))
			_, err := c.Write(make([]byte, 1))
			return err
		},
		"request": func(conn net.Conn) error {
			ctx, cancel := stall.WithTimeout(context.Background(), timeout)
			defer cancel()
			httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{Conn: conn})
			<-ctx.Done()
			return context.Cause(ctx)
		},
	}
	for name, wait := range waits {
		for _, busy := range []time.Duration{0, 3 * time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				began := time.Now()
				err := wait(busyFor(t, busy))
				if took := time.Since(began); took != busy+timeout || !os.IsTimeout(err) {
					t.Errorf("%s with progress for %v: %v after %v, want a timeout after %v", name, busy, err, took, busy+timeout)
				}
			})
		}
	}
}

func TestADeadlineInThePastInterruptsABusyConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, began := stall.NewConn(busyFor(t, time.Hour)), time.Now()
		_ = c.SetDeadline(began.Add(time.Second))
		time.AfterFunc(time.Minute, func() { _ = c.SetDeadline(time.Now()) })
		_, err := c.Read(make([]byte, 1))
		if took := time.Since(began); took != time.Minute || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("got %v after %v, want a timeout after a minute", err, took)
		}
	})
}

// The body fits in the socket's buffer, so only the kernel knows that it moves.
func TestARequestOutlastsItsTimeoutOnASlowLinkButNotOnADeadOne(t *testing.T) {
	tier.Slow(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	t.Cleanup(server.Close)
	link := stalltest.NewProxy(t, server.Listener.Addr().String(), 200<<10)
	post := func() error {
		ctx, cancel := stall.WithTimeout(t.Context(), time.Second)
		defer cancel()
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+link.Addr, bytes.NewReader(make([]byte, 400<<10)))
		if err != nil {
			return err
		}
		response, err := server.Client().Do(request)
		if err != nil {
			return err
		}
		return response.Body.Close()
	}
	if err := post(); err != nil {
		t.Fatalf("slow link: %v", err)
	}
	link.Frozen.Store(true)
	if err := post(); !errors.As(err, new(stall.Error)) {
		t.Fatalf("dead link: got %v, want a stall", err)
	}
}

func TestAResponseThatIsOnlyKeptAliveTimesOut(t *testing.T) {
	tier.Medium(t)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		for i := 0; i < 200 && r.Context().Err() == nil; i++ {
			_, _ = io.WriteString(w, " ")
			_ = http.NewResponseController(w).Flush()
			time.Sleep(50 * time.Millisecond)
		}
	}))
	t.Cleanup(server.Close)
	ctx, cancel := stall.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL, nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := server.Client().Do(request)
	if err == nil {
		_, err = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
	}
	if !errors.As(err, new(stall.Error)) {
		t.Fatalf("got %v, want a stall", err)
	}
}
