package kindtest_test

import (
	"cmp"
	"compress/gzip"
	"encoding/pem"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/otlp"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// answer is a response; the zero value is success.
type answer struct {
	status                        int
	contentType, body, retryAfter string
}

// receiver keeps the bodies that it accepts, and refuses as too large a request with "big" in it.
type receiver struct {
	mu       sync.Mutex
	answer   answer
	requests []*http.Request
	bodies   []string
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests = append(r.requests, request)
	var body io.Reader = request.Body
	if request.Header.Get("Content-Encoding") == "gzip" {
		body, _ = gzip.NewReader(body)
	}
	data, _ := io.ReadAll(body)
	encoding, _ := otlp.EncodingOf(request.Header.Get("Content-Type"))
	logs, err := encoding.Decode(data)
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusBadRequest)
	case strings.Contains(string(data), "big"):
		w.WriteHeader(http.StatusRequestEntityTooLarge)
	case r.answer != answer{}:
		w.Header().Set("Content-Type", cmp.Or(r.answer.contentType, "application/json"))
		w.Header().Set("Retry-After", r.answer.retryAfter)
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(r.answer.status)
		_, _ = io.WriteString(w, r.answer.body)
	default:
		slab := record.NewSlab(0)
		defer slab.Release()
		events, _ := logs.Events(time.Now())
		for i := range events {
			events[i].AppendTo(slab)
			r.bodies = append(r.bodies, string(slab.Body(i)))
		}
	}
}

func (r *receiver) set(a answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.answer = a
}

func (r *receiver) seen() ([]string, []*http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.bodies), slices.Clone(r.requests)
}

func serve(t *testing.T) (*receiver, string) {
	r := new(receiver)
	server := httptest.NewServer(r)
	t.Cleanup(server.Close)
	return r, server.URL
}

func TestOTLPKeepsThePromisesOfASink(t *testing.T) {
	tier.Medium(t)
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		r, url := serve(t)
		return sinktest.Target{
			New:  kindtest.Maker("otlp", map[string]string{"endpoint": url}),
			Read: func(*testing.T) []string { bodies, _ := r.seen(); return bodies },
			Break: func(*testing.T) func() {
				r.set(answer{status: http.StatusServiceUnavailable})
				return func() { r.set(answer{}) }
			},
		}
	})
}

func TestOTLPDoesNotQuoteAHeaderThatTheReceiverRepeats(t *testing.T) {
	r, url := serve(t)
	r.set(answer{status: http.StatusUnauthorized, contentType: "text/plain", body: "who is s3cret?"})
	err := kindtest.DeliverTo(t, open(t, map[string]string{"endpoint": url, "headers.X-Key": "s3cret"}), "x")
	if err == nil || !strings.Contains(err.Error(), "who is ***?") {
		t.Errorf("got %v, want the receiver's message without the key", err)
	}
}

// trial is a sink and its dead letters.
type trial struct {
	api.Sink
	letters []string
}

func open(t *testing.T, settings map[string]string) *trial {
	tr := new(trial)
	var err error
	tr.Sink, err = kindtest.Maker("otlp", settings)(api.Env{Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters),
		DeadLetter: func(s *record.Slab, i int, code, reason string) {
			tr.letters = append(tr.letters, string(s.Body(i))+": "+code+": "+reason)
		}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tr.Close() })
	return tr
}

func (tr *trial) deliver(t *testing.T, bodies ...string) error {
	slab := record.NewSlab(0)
	defer slab.Release()
	for _, body := range bodies {
		slab.Append([]byte(body))
	}
	return tr.Deliver(t.Context(), &api.Batch{Views: []record.View{slab.View()}, First: -1})
}

func TestTheResponseSaysWhatBecomesOfABatch(t *testing.T) {
	for _, c := range []struct {
		answer       answer
		err, letters string
		holdsOff     bool
	}{
		{answer: answer{status: 202}},
		{answer: answer{status: 200, body: `{"partialSuccess":{"rejectedLogRecords":2,"errorMessage":"hunter2"}}`}, letters: "a: rejected: ***, b: rejected: ***"},
		{answer: answer{status: 200, body: `{"partialSuccess":{"rejectedLogRecords":1,"errorMessage":"old"}}`},
			letters: "a: partly_rejected: 1 of the 2 records of its request were rejected: old, b: partly_rejected: 1 of the 2 records of its request were rejected: old"},
		{answer: answer{status: 200, body: `{"partialSuccess":{"rejectedLogRecords":"2","errorMessage":"old"}}`}, letters: "a: rejected: old, b: rejected: old"},
		{answer: answer{status: 400, contentType: "application/x-protobuf", body: "\x12\x04no\x1b!"}, letters: "a: http 400: no !, b: http 400: no !"},
		{answer: answer{status: 400, contentType: "text/plain", body: "Client sent an HTTP request to an HTTPS server."}, err: "HTTPS server"},
		{answer: answer{status: 200, contentType: "text/html"}, err: "a web page"},
		{answer: answer{status: 401, body: `{"message":"who?"}`}, err: "HTTP 401: who?; check token"},
		{answer: answer{status: 307}, err: "HTTP 307"},
		{answer: answer{status: 503}, err: "HTTP 503"},
		{answer: answer{status: 429, retryAfter: "3600"}, err: "HTTP 429", holdsOff: true},
		{answer: answer{status: 503, retryAfter: time.Now().Add(time.Hour).UTC().Format(http.TimeFormat)}, err: "HTTP 503", holdsOff: true},
	} {
		r, url := serve(t)
		r.set(c.answer)
		tr := open(t, map[string]string{"endpoint": url + "?key=hunter2"})
		err := tr.deliver(t, "a", "b")
		if (err == nil) != (c.err == "") || err != nil && (!strings.HasPrefix(err.Error(), url+"/v1/logs ") || !strings.Contains(err.Error(), c.err) || strings.Contains(err.Error(), "hunter2")) || strings.Join(tr.letters, ", ") != c.letters {
			t.Errorf("%v: got %v and the dead letters %q", c.answer, err, tr.letters)
		}
		r.set(answer{})
		err = tr.deliver(t, "c")
		if _, requests := r.seen(); (err != nil) != c.holdsOff || (len(requests) == 1) != c.holdsOff {
			t.Errorf("%v: the next delivery returned %v, after %d requests in all", c.answer, err, len(requests))
		}
	}
}

func TestALargeBatchIsSplit(t *testing.T) {
	r, url := serve(t)
	tr := open(t, map[string]string{"endpoint": url, "encoding": "json", "compression": "none"})
	err := tr.deliver(t, "a", "b", "big", "c", "d")
	if bodies, _ := r.seen(); err != nil || strings.Join(bodies, "") != "abcd" || len(tr.letters) != 1 || !strings.HasPrefix(tr.letters[0], "big: http 413") {
		t.Errorf("got %q, %v and the dead letters %q", bodies, err, tr.letters)
	}
	r, url = serve(t)
	err = open(t, map[string]string{"endpoint": url, "maxRequestBytes": "1"}).deliver(t, "a", "b", "c")
	if _, requests := r.seen(); err != nil || len(requests) != 3 {
		t.Errorf("got %d requests, %v", len(requests), err)
	}
}

func TestVerifyChecksTLSAndSendsTheHeaders(t *testing.T) {
	r := new(receiver)
	server := httptest.NewUnstartedServer(r)
	server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	server.StartTLS()
	defer server.Close()
	settings := map[string]string{"endpoint": server.URL + "/otlp/", "token": "t0ken", "headers.X-Scope-OrgID": "shop"}
	if err := open(t, settings).Sink.(api.Verifier).Verify(t.Context()); err == nil || !strings.Contains(err.Error(), "set truststore") {
		t.Errorf("without a truststore: %v", err)
	}
	settings["truststore"] = filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(settings["truststore"], pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := open(t, settings).Sink.(api.Verifier).Verify(t.Context()); err != nil {
		t.Fatal(err)
	}
	bodies, requests := r.seen()
	if got := requests[0]; len(bodies) > 0 || got.URL.Path != "/otlp/v1/logs" || got.Header.Get("Authorization") != "Bearer t0ken" || got.Header.Get("X-Scope-OrgID") != "shop" {
		t.Errorf("got %q at %s with %v", bodies, got.URL, got.Header)
	}
}

func TestBadSettingsAreRefused(t *testing.T) {
	for name, value := range map[string]string{"endpoint": "http://u:hunter2@127.0.0.1:1", "token": "hunter2\r\nX: y", "headers.a b": "x", "headers.content-type": "x"} {
		settings := map[string]string{"endpoint": "http://127.0.0.1:1"}
		settings[name] = value
		if _, err := kindtest.Maker("otlp", settings)(api.Env{}); err == nil || !strings.Contains(err.Error(), name) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestOTLPPassesARateLimitThatIsBelowOneBatch(t *testing.T) {
	r := new(receiver)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		r.ServeHTTP(w, request)
		r.set(answer{status: http.StatusTooManyRequests})
	}))
	defer server.Close()
	tr := open(t, map[string]string{"endpoint": server.URL, "maxRequestBytes": "2500"})
	var sizes []int
	for _, bytes := range []int{1000, 1000, 1000, 1, 1, 1} {
		r.set(answer{})
		size := tr.Sink.(api.Sized).Most(8)
		sizes = append(sizes, size)
		if err := tr.deliver(t, slices.Repeat([]string{strings.Repeat("x", bytes)}, size)...); (err != nil) != (len(sizes) == 1) {
			t.Fatalf("batches of %v: %v, want only the first to fail", sizes, err)
		}
	}
	if want := []int{8, 2, 2, 2, 4, 8}; !slices.Equal(sizes, want) {
		t.Errorf("batches of %v, want %v", sizes, want)
	}
}

func TestOTLPVerifiesAReceiverThatWantsAtLeastOneRecord(t *testing.T) {
	r, url := serve(t)
	for status, want := range map[int]bool{422: true, 401: false, 404: false} {
		r.set(answer{status: status})
		if err := open(t, map[string]string{"endpoint": url}).Sink.(api.Verifier).Verify(t.Context()); (err == nil) != want {
			t.Errorf("status %d: %v, want success %v", status, err, want)
		}
	}
}
