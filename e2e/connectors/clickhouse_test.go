package connectors

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// askClickHouse runs a query, and returns its result or its error as text.
func askClickHouse(t *testing.T, db *peers.Peer, query string) string {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, db.Values["url"], strings.NewReader(query))
	harness.Must(t, err)
	request.SetBasicAuth(db.Values["user"], db.Values["password"])
	response, err := http.DefaultClient.Do(request)
	harness.Must(t, err)
	defer func() { _ = response.Body.Close() }()
	text, err := io.ReadAll(response.Body)
	harness.Must(t, err)
	return strings.TrimSpace(string(text))
}

// The agent and the table are those of docs/pipelines/http.md.
func TestTheClickHouseRecipeWaitsOutMistakesAndSetsBadRowsAside(t *testing.T) {
	tier.Full(t)
	db := peers.Start(t, "clickhouse")
	page, err := os.ReadFile("../../docs/pipelines/http.md")
	harness.Must(t, err)
	l := harness.NewLogAgent(t, harness.Choices(t, 1), harness.LogAgentSettings{Channel: "file"})
	log := filepath.Join(l.Dir, "app.json")
	recipe := strings.NewReplacer("http://clickhouse:8123", db.Values["url"], "/var/log/app/app.json", log).
		Replace(string(regexp.MustCompile("# clickhouse.conf[^`]*").Find(page)))
	harness.Must(t, os.WriteFile(l.Conf, []byte(recipe), 0o600))
	askClickHouse(t, db, "DROP TABLE IF EXISTS logs") // of a peer that is kept between runs

	const rows = 30_000
	bad := map[int]string{0: "no JSON", 1: `{"time":"never"}`, 12_345: `{"status":"none"}`, rows - 1: `{"status":1`}
	var lines strings.Builder
	for i := range rows {
		if line, ok := bad[i]; ok {
			lines.WriteString(line + "\n")
		}
		fmt.Fprintf(&lines, `{"time":"2026-01-31 10:00:00","status":200,"message":"grüß %d"}`+"\n", i)
	}
	harness.Must(t, os.WriteFile(log, []byte(lines.String()), 0o600))

	l.Env = []string{"HOME=" + l.Dir, "CLICKHOUSE_PASSWORD=not-the-password"}
	n := l.Start()
	n.MustBeReady()
	n.UntilReason("503", "sink/db", "check token or headers")
	n.Kill()

	l.Env = []string{"HOME=" + l.Dir, "CLICKHOUSE_PASSWORD=" + db.Values["password"]}
	n = l.Start()
	n.MustBeReady()
	n.UntilReason("503", "sink/db", "HTTP status 404")
	askClickHouse(t, db, "CREATE TABLE logs (other String) ENGINE = Memory")
	n.UntilReason("503", "sink/db", "refuses every event")
	askClickHouse(t, db, "DROP TABLE logs")
	if failure := askClickHouse(t, db, string(regexp.MustCompile("CREATE TABLE logs.*").Find(page))); failure != "" {
		t.Fatal(failure)
	}

	letters := func() int {
		text, _ := os.ReadFile(filepath.Join(l.Data(), "dead-letters", "a1", "db.jsonl")) // missing until the first
		return strings.Count(string(text), "\n")
	}
	want, got := fmt.Sprintf("%d\t%d", rows, rows), ""
	harness.UntilStill(t, "every row is inserted once", func() (done, moved bool) {
		time.Sleep(200 * time.Millisecond)
		before := got
		got = askClickHouse(t, db, "SELECT count(), uniqExact(message) FROM logs WHERE message LIKE 'grüß %'")
		return got == want && letters() >= len(bad), got != before
	})
	n.Stop()
	if got := letters(); got != len(bad) {
		t.Errorf("%d dead letters, want %d", got, len(bad))
	}
	if n.Said("not-the-password")+n.Said(db.Values["password"]) > 0 {
		t.Errorf("the log shows a password:\n%s", n.Messages())
	}
}
