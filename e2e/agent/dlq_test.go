package agent

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const dlqConf = `a.sources = r
a.channels = c
a.sinks = k
a.sources.r.type = spooldir
a.sources.r.spoolDir = %s
a.sources.r.channels = c
a.channels.c.type = %s
a.sinks.k.type = http
a.sinks.k.endpoint = %s
a.sinks.k.channel = c
a.sinks.k.rollback.400 = false
a.sinks.k.backoff.400 = false
a.sinks.k.backoff.200 = false
a.sinks.k.rollback.200 = false
`

// dlqServer rejects everything until it is given a quota, and answers 503 once that is used up.
type dlqServer struct {
	mu       sync.Mutex
	open     bool
	quota    int
	refusals int
	got      map[string]bool
}

func (s *dlqServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case !s.open:
		w.WriteHeader(http.StatusBadRequest)
	case err != nil || s.quota == 0:
		s.refusals++
		w.WriteHeader(http.StatusServiceUnavailable)
	default:
		s.quota--
		s.got[string(body)] = true
	}
}

func (s *dlqServer) accept(quota int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open, s.quota, s.refusals = true, quota, 0
}

func (s *dlqServer) counts() (got, refusals int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.got), s.refusals
}

// Each kill comes while redriven events wait in the channel, and after letters have been removed.
func TestDLQARedriveThatIsKilledLosesNoLetter(t *testing.T) {
	tier.Long(t)
	for _, channel := range []string{"memory", "file"} {
		t.Run(channel, func(t *testing.T) {
			t.Parallel()
			dlqKillRedrives(t, channel)
		})
	}
}

func dlqKillRedrives(t *testing.T, channel string) {
	const events, kills = 400, 2
	server := &dlqServer{got: map[string]bool{}}
	endpoint := httptest.NewServer(server)
	t.Cleanup(endpoint.Close)
	dir := harness.WorkDir(t)
	in, data, conf := filepath.Join(dir, "in"), filepath.Join(dir, "data"), filepath.Join(dir, "a.conf")
	var lines strings.Builder
	for i := range events {
		_, _ = fmt.Fprintln(&lines, "event", i)
	}
	for _, err := range []error{
		os.Mkdir(in, 0o700), os.WriteFile(filepath.Join(in, "log"), []byte(lines.String()), 0o600),
		os.WriteFile(conf, fmt.Appendf(nil, dlqConf, in, channel, endpoint.URL), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	var n *harness.Node
	serve := func() {
		n = harness.Start(t, filepath.Join(dir, "log"), harness.Command(nil, "serve", conf, "--data", data, "--http", "127.0.0.1:0", "--kafka", "127.0.0.1:0", "--ready-json"))
		n.MustBeReady()
	}
	state := func() (letters, held int) {
		var status struct {
			Ledger           struct{ Held, Unaccounted int }
			DeadLetterQueues []struct{ Letters int }
		}
		_, body, _ := strings.Cut(n.Get("/api/v1/status"), "\n")
		if err := json.Unmarshal([]byte(body), &status); err != nil || status.Ledger.Unaccounted != 0 {
			t.Fatalf("status: %v\n%s", err, body)
		}
		for _, q := range status.DeadLetterQueues {
			letters += q.Letters
		}
		return letters, status.Ledger.Held
	}
	serve()
	harness.Until(t, "every event is a dead letter", func() bool { letters, held := state(); return letters == events && held == 0 })

	for range kills {
		before, _ := state()
		server.accept(events)
		redrive := harness.Start(t, filepath.Join(dir, "redrive.log"), harness.Command(nil, "dlq", "redrive", "k", "--rate", "50", "--server", data))
		harness.Until(t, "letters are removed", func() bool { letters, _ := state(); return letters < before })
		server.accept(0)
		harness.Until(t, "a redriven event is stuck in the channel", func() bool { _, refusals := server.counts(); return refusals > 0 })
		n.Kill()
		if redrive.ExitCode() == 0 {
			t.Error("the command succeeded although its node was killed")
		}
		serve()
	}

	server.accept(10 * events)
	harness.ExpectExit(t, 0, "", "dlq", "redrive", "k", "--server", data)
	harness.Until(t, "the queue and the channel are empty", func() bool { letters, held := state(); return letters+held == 0 })
	if got, _ := server.counts(); got != events {
		t.Errorf("%d of %d events were delivered", got, events)
	}
	n.Stop()
}
