package kindtest_test

import (
	"encoding/pem"
	"io"
	"log"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// service takes what is posted and answers with status.
type service struct {
	*httptest.Server
	mu     sync.Mutex
	bodies []string
	status int
}

func newService(t *testing.T) *service {
	s := &service{status: http.StatusOK}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || r.Method != http.MethodPost || r.Header.Get("Content-Type") != "text/plain" {
			t.Errorf("%s of %q: %v", r.Method, r.Header.Get("Content-Type"), err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.status == http.StatusOK {
			s.bodies = append(s.bodies, string(body))
		}
		w.Header().Set("Location", "/elsewhere")
		w.WriteHeader(s.status)
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *service) answer(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status = status
}

func TestHTTPKeepsThePromisesOfASink(t *testing.T) {
	tier.Medium(t)
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		s := newService(t)
		return sinktest.Target{
			New: kindtest.Maker("http", map[string]string{"endpoint": s.URL}),
			Read: func(*testing.T) []string {
				s.mu.Lock()
				defer s.mu.Unlock()
				return slices.Clone(s.bodies)
			},
			Break: func(*testing.T) func() {
				s.answer(http.StatusServiceUnavailable)
				return func() { s.answer(http.StatusOK) }
			},
		}
	})
}

// What becomes of an event after a status: the exact one is looked for before its
// group, and the group before the default.
func TestTheStatusSaysWhatBecomesOfAnEvent(t *testing.T) {
	flume := map[string]string{"rollback.200": "false", "rollback.4XX": "false", "rollback.429": "true", "defaultBackoff": "false"}
	for _, c := range []struct {
		name   string
		texts  map[string]string
		compat bool
		status int
		again  bool
		letter string // its code
	}{
		{name: "success", status: 200},
		{name: "another success", status: 204},
		{name: "Flume's defaults", compat: true, status: 200, again: true},
		{name: "a group", texts: flume, status: 404, letter: "http 404"},
		{name: "one of the group", texts: flume, status: 429, again: true},
		{name: "a failure", texts: flume, status: 500, again: true},
		{name: "moved", status: 302, again: true},
		{name: "nothing comes again", texts: map[string]string{"defaultRollback": "false", "defaultBackoff": "false"}, status: 500, letter: "http 500"},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := newService(t)
			server.answer(c.status)
			texts := map[string]string{"endpoint": server.URL}
			maps.Copy(texts, c.texts)
			letter := ""
			s := makeSink(t, "http", texts, api.Env{
				Log: slog.New(slog.DiscardHandler), Counters: new(api.Counters), Compat: c.compat,
				DeadLetter: func(_ *record.Slab, _ int, code, _ string) { letter = code },
			})
			defer s.Close()
			if err := kindtest.DeliverTo(t, s, "x"); (err != nil) != c.again || letter != c.letter {
				t.Errorf("%v, letter %q", err, letter)
			}
		})
	}
}

func TestAnHTTPSinkTrustsTheAuthoritiesOfItsTruststore(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // of the client that hangs up
	server.StartTLS()
	defer server.Close()
	truststore := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(truststore, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, trusted := range map[string]bool{truststore: true, "../../../source/testdata/keystores/java.p12": false, "": false} {
		s := makeSink(t, "http", map[string]string{"endpoint": server.URL, "truststore": path, "truststore-password": "changeit"}, api.Env{Counters: new(api.Counters)})
		if err := kindtest.DeliverTo(t, s, "x"); (err == nil) != trusted || err != nil && !strings.Contains(err.Error(), "unknown authority") {
			t.Errorf("truststore %q: %v", path, err)
		}
		s.Close()
	}
}

func TestAnHTTPSinkSaysWhatIsWrongWithItsSettings(t *testing.T) {
	for _, c := range []struct{ name, value, want string }{
		{"endpoint", "host:8080", "endpoint"},
		{"rollback.20", "true", "rollback.20"},
		{"backoff.5xx", "true", "5XX"},
		{"headers.content-encoding", "br", "sets that header itself"},
		{"headers.Content-Length", "1", "sets that header itself"},
		{"headers.X-Key", "a\r\nX-Other: b", "control characters"},
	} {
		texts := map[string]string{"endpoint": "http://127.0.0.1:1/", c.name: c.value}
		if _, err := kindtest.Maker("http", texts)(api.Env{}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s = %s: %v", c.name, c.value, err)
		}
	}
}
