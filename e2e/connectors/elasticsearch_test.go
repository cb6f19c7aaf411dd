package connectors

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// searchIndexes are the daily indexes with one prefix on a real OpenSearch.
type searchIndexes struct {
	t      *testing.T
	peer   *peers.Peer
	prefix string
}

func newSearchIndexes(t *testing.T) *searchIndexes {
	tier.Full(t)
	return &searchIndexes{t, peers.Start(t, "opensearch"), fmt.Sprint("e2e", time.Now().UnixNano())}
}

// ask posts a query, and reports whether the server answered it.
func (s *searchIndexes) ask(path, query string, answer any) bool {
	resp, err := (&http.Client{Timeout: time.Minute}).Post(s.peer.Values["url"]+path, "application/json", strings.NewReader(query))
	if err != nil {
		return false
	}
	defer func() { _ = resp.Body.Close() }()
	return resp.StatusCode == http.StatusOK && json.NewDecoder(resp.Body).Decode(answer) == nil
}

func (s *searchIndexes) count() int {
	var answer struct{ Count int }
	_ = s.ask("/"+s.prefix+"-*/_refresh", "", new(any)) && s.ask("/"+s.prefix+"-*/_count", "", &answer)
	return answer.Count
}

// await returns once there are at least want documents.
func (s *searchIndexes) await(want int) {
	s.t.Helper()
	last := 0
	harness.UntilStill(s.t, fmt.Sprint(want, " documents are indexed"), func() (done, moved bool) {
		time.Sleep(200 * time.Millisecond)
		before := last
		last = s.count()
		return last >= want, last > before
	})
}

// mustHoldEach checks that lines 0 to lines-1 are each indexed so many times, and nothing else.
func (s *searchIndexes) mustHoldEach(lines, times int) {
	s.t.Helper()
	s.await(lines * times)
	seen, replaced := map[int]int{}, 0
	for path, query := "/"+s.prefix+"-*/_search?scroll=1m", `{"size":5000,"sort":"_doc","version":true,"_source":"@message"}`; ; {
		var page struct {
			Scroll string `json:"_scroll_id"`
			Hits   struct {
				Hits []struct {
					Version int               `json:"_version"`
					Source  map[string]string `json:"_source"`
				}
			}
		}
		if !s.ask(path, query, &page) {
			s.t.Fatalf("%s failed", path)
		}
		if len(page.Hits.Hits) == 0 {
			break
		}
		for _, hit := range page.Hits.Hits {
			var id int
			text := hit.Source["@message"]
			if _, err := fmt.Sscanf(text, "seq=%d ", &id); err != nil || text+"\n" != string(harness.AppendLine(nil, id, len(text)+1-len(harness.AppendLine(nil, id, 0)))) {
				s.t.Fatalf("a document is damaged: %q", text)
			}
			seen[id]++
			replaced += min(hit.Version-1, 1)
		}
		path, query = "/_search/scroll", fmt.Sprintf(`{"scroll":"1m","scroll_id":%q}`, page.Scroll)
	}
	lost, extra := 0, 0
	for id := range lines {
		lost, extra = lost+max(0, times-seen[id]), extra+max(0, seen[id]-times)
	}
	s.t.Logf("%d lines: %d lost, %d twice; %d documents were sent again and replaced", lines, lost, extra, replaced)
	if lost > 0 || extra > 0 || len(seen) != lines {
		s.t.Fatalf("%d lost, %d twice, %d distinct of %d", lost, extra, len(seen), lines)
	}
}

// searchAgent is TAILDIR → file channel → two sinks, which retry each other's batches.
func searchAgent(s *searchIndexes, seed int) *harness.LogAgent {
	l := harness.NewLogAgent(s.t, harness.Choices(s.t, seed), harness.LogAgentSettings{Channel: "file", Batch: 100})
	l.Configure("a1.sinks = k1 k2")
	for _, sink := range []string{"a1.sinks.k1.", "a1.sinks.k2."} {
		l.Configure(sink+"type = org.apache.flume.sink.elasticsearch.ElasticSearchSink", sink+"channel = c1", sink+"batchSize = 500",
			sink+"hostNames = "+s.peer.Values["url"], sink+"indexName = "+s.prefix)
	}
	return l
}

func TestOpenSearchGetsEachLineOnceOverKillsOfAgentAndServer(t *testing.T) {
	s := newSearchIndexes(t)
	l := searchAgent(s, 1700)
	l.Feed.Begin()
	for range 25 {
		l.RunAndKill()
	}
	n := l.Start()
	s.await(s.count() + 1)
	s.peer.Kill(t, "opensearch")
	n.MustBeReady()
	n.UntilReason("503", "sink/k1", "cannot reach "+s.peer.Values["url"])
	l.Feed.End(t)
	s.peer.Restart(t, "opensearch")
	for began := time.Now(); s.count() == 0 && time.Since(began) < 3*harness.StillMax; { // a JVM starts slowly on a busy machine
		time.Sleep(time.Second)
	}
	s.await(1)
	n.UntilReady()
	n.Kill()
	l.Feed.Begin()
	for range 25 {
		l.RunAndKill()
	}
	l.Feed.End(t)
	n = l.Start()
	s.await(l.Feed.Next)
	n.Stop()
	s.mustHoldEach(l.Feed.Next, 1)
}

func TestOpenSearchKeepsTheEventsOfARecreatedDataDirectory(t *testing.T) {
	s := newSearchIndexes(t)
	l := searchAgent(s, 1701)
	// With a fixed timestamp the two runs differ in nothing but their store.
	l.Configure("a1.sources.r1.interceptors = i", "a1.sources.r1.interceptors.i.type = static",
		"a1.sources.r1.interceptors.i.key = timestamp", "a1.sources.r1.interceptors.i.value = 1700000000000")
	l.Put(500)
	for run := 1; run <= 2; run++ {
		n := l.Start()
		s.mustHoldEach(500, run)
		n.Stop()
		for _, path := range []string{l.Data(), filepath.Join(l.Dir, "positions.json")} {
			if err := os.RemoveAll(path); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestOpenSearchGetsEachRecordOfATopicOnce(t *testing.T) {
	s := newSearchIndexes(t)
	dir, kafka := harness.WorkDir(t), harness.FreeAddr(t)
	conf := filepath.Join(dir, "search.yaml")
	harness.WriteFile(t, conf, fmt.Sprintf(`version: 1
agents:
  a1:
    channels:
      c1: {type: topic, topic: t}
    sinks:
      k1: {type: opensearch, channel: c1, hostNames: %q, indexName: %s}
`, s.peer.Values["url"], s.prefix))
	serve := func() *harness.Node {
		n := harness.Start(t, filepath.Join(dir, "stderr"), harness.Command(nil, "serve", conf, "--data", filepath.Join(dir, "data"),
			"--http", "127.0.0.1:0", "--kafka", kafka, "--ready-json"))
		n.MustBeReady()
		return n
	}
	const lines = 10_000
	var text []byte
	for id := range lines {
		text = harness.AppendLine(text, id, 50)
	}
	topic := func(in []byte, args ...string) {
		if _, stderr, code := harness.CallWith(t, string(in), append(append([]string{"topic"}, args...), "--bootstrap-server", kafka)...); code != 0 {
			t.Fatalf("topic %s: %s", args[0], stderr)
		}
	}
	n := serve()
	for run := 1; run <= 2; run++ { // the second fills a new topic of the same name
		topic(nil, "create", "t", "--partitions", "3")
		topic(text, "produce", "t")
		for range 4 {
			s.await(min(s.count()+1, run*lines))
			n.Kill()
			n = serve()
		}
		s.mustHoldEach(lines, run)
		topic(nil, "delete", "t", "--yes")
	}
	n.Stop()
}
