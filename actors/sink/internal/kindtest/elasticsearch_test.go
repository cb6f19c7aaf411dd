package kindtest_test

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/actors/sink/sinktest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func answering(status int, answer string) rules {
	return rules{request: func(*http.Request, []byte) (int, string) { return status, answer }}
}

func TestTheSinkPassesTheSharedSuiteWithoutDuplicates(t *testing.T) {
	tier.Medium(t)
	sinktest.Run(t, func(t *testing.T) sinktest.Target {
		f := newFake(t)
		return sinktest.Target{
			New: kindtest.Maker("elasticsearch", props{"hostNames": f.URL}), Once: true,
			Read: func(t *testing.T) (bodies []string) {
				docs, _ := f.stored()
				for _, d := range docs {
					var source struct {
						Message string `json:"@message"`
					}
					if err := json.Unmarshal([]byte(d.source), &source); err != nil {
						t.Fatal(err)
					}
					bodies = append(bodies, source.Message)
				}
				return bodies
			},
			Break: func(*testing.T) func() {
				f.set(rules{hangUp: true}) // the documents are stored, and the sink cannot know
				return func() { f.set(rules{}) }
			},
		}
	})
}

func TestARejectedItemBecomesADeadLetterOnceTheRestIsIndexed(t *testing.T) {
	f := newFake(t)
	s := newSink(t, f.URL)
	overloaded := true
	f.set(rules{item: func(d document) (int, string, string) {
		switch {
		case strings.Contains(d.source, "bad"):
			return 400, "mapper_parsing_exception", "failed to parse field [n]\x1b[2J"
		case strings.Contains(d.source, "late") && overloaded:
			overloaded = false
			return 429, "es_rejected_execution_exception", "queue is full"
		}
		return 0, "", ""
	}})
	batch := batchOf(t, "one", "bad", "late", "two")
	s.mustFail(batch, "index flume-2023-11-14: 1 of 4 events", "queue is full", "overloaded")
	s.mustDeliver(batch)
	if want := "[bad: mapper_parsing_exception: mapper_parsing_exception: failed to parse field [n] [2J]"; fmt.Sprint(s.dead) != want {
		t.Errorf("dead letters: %q, want %q", s.dead, want)
	}
	if docs, received := f.stored(); len(docs) != 3 || received != 6 {
		t.Errorf("%d documents from %d items, want 3 from 6: the retry leaves out what was accepted", len(docs), received)
	}
}

func TestWhatTheServerCanRepairIsRetriedWithItsCause(t *testing.T) {
	item := func(status int, errType, reason string) rules {
		return rules{item: func(document) (int, string, string) { return status, errType, reason }}
	}
	for cause, r := range map[string]rules{
		"HTTP 429: circuit_breaking_exception": answering(429, `{"error":{"type":"circuit_breaking_exception","reason":"too much"}}`),
		"HTTP 502: Bad Gateway":                answering(502, "<html>"),
		"check username and password":          answering(401, "Unauthorized"),
		"HTTP 400: type is missing":            answering(400, `{"error":{"type":"type is missing"}}`),
		"HTTP 301":                             answering(301, ""),
		"expected JSON":                        answering(200, "<html>"),
		"answered 0 of 1 bulk items":           answering(200, `{"items":[{}]}`),
		"remove the block":                     item(403, "cluster_block_exception", "blocked by: [FORBIDDEN/8/index write (api)];"),
		"grant the privileges":                 item(403, "security_exception", "unauthorized"),
		"create the index":                     item(404, "index_not_found_exception", "no such index"),
		"open the index":                       item(400, "index_closed_exception", "closed"),
		"maximum shards open":                  item(400, "illegal_argument_exception", "has [1000]/[1000] maximum shards open"),
		"primary shard is not active":          item(503, "unavailable_shards_exception", "primary shard is not active"),
		"version_conflict":                     item(409, "version_conflict_engine_exception", ""),
	} {
		t.Run(cause, func(t *testing.T) {
			f := newFake(t)
			f.set(r)
			newSink(t, f.URL).mustFail(batchOf(t, "one"), cause)
		})
	}
}

func TestARequestThatIsTooLargeIsSplit(t *testing.T) {
	f := newFake(t)
	f.set(rules{request: func(_ *http.Request, body []byte) (int, string) {
		if len(body) > 1000 {
			return 413, ""
		}
		return 0, ""
	}})
	bodies := strings.Fields(strings.Repeat("small ", 20) + strings.Repeat("x", 2000) + strings.Repeat(" small", 20))
	s := newSink(t, f.URL)
	s.mustDeliver(batchOf(t, bodies...))
	if docs, received := f.stored(); len(docs) != 40 || received != 40 || len(s.dead) != 1 {
		t.Fatalf("%d documents from %d items, dead letters %q; want 40, 40 and one", len(docs), received, s.dead)
	}
	mustContain(t, s.dead[0], "xxx: too_large", "http.max_content_length")
}

func TestADataStreamGetsCreateAndAConflictCountsAsWritten(t *testing.T) {
	f := newFake(t)
	f.set(rules{item: func(d document) (int, string, string) {
		if d.op != "create" {
			return 400, "illegal_argument_exception", "only write ops with an op_type of create are allowed in data streams"
		}
		return 0, "", ""
	}})
	s := newSink(t, f.URL)
	s.mustDeliver(batchOf(t, "one"))
	s.mustDeliver(batchOf(t, "one", "two"))
	if docs, _ := f.stored(); len(docs) != 2 || len(s.dead) != 0 {
		t.Errorf("documents %v, dead letters %q; want two and none", docs, s.dead)
	}
}

func TestHostsTakeTurnsAndAFailedOneIsAvoided(t *testing.T) {
	a, b, down := newFake(t), newFake(t), newFake(t)
	tries := 0
	down.set(rules{request: func(*http.Request, []byte) (int, string) { tries++; return 503, "" }})
	s := newSink(t, down.URL+", "+a.URL+","+strings.TrimPrefix(b.URL, "http://"))
	for n := range 6 {
		s.mustDeliver(batchOf(t, fmt.Sprint(n)))
	}
	_, toA := a.stored()
	_, toB := b.stored()
	if down.set(answering(503, "")); toA == 0 || toB == 0 || toA+toB != 6 || tries != 1 {
		t.Errorf("the good hosts got %d and %d items and the failed one %d requests; want 6 shared, and 1", toA, toB, tries)
	}
	a.set(answering(503, ""))
	b.set(answering(503, ""))
	s.mustFail(batchOf(t, "x"), "all 3 hosts failed", "HTTP 503")
}

func TestASilentServerTimesOutAndDoesNotHoldUpAStop(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	f := newFake(t)
	f.set(rules{request: func(r *http.Request, body []byte) (int, string) {
		if strings.Contains(string(body), "stop") {
			stop()
		}
		<-r.Context().Done()
		return 500, ""
	}})
	newSink(t, f.URL, props{"requestTimeout": "20"}).mustFail(batchOf(t, "one"), "no response within 20ms")
	mustContain(t, newSink(t, f.URL, props{"requestTimeout": "3600000"}).Deliver(ctx, batchOf(t, "stop")), "canceled")
}

func TestTLSAndCredentials(t *testing.T) {
	f := &fake{t: t}
	f.Server = httptest.NewUnstartedServer(f)
	f.Config.ErrorLog = log.New(io.Discard, "", 0)
	f.StartTLS()
	defer f.Close()
	f.set(rules{request: func(r *http.Request, _ []byte) (int, string) {
		if got := r.Header.Get("Authorization"); got != "Basic dTpzM2NyZXQ=" && got != "ApiKey aWQ6a2V5" {
			return 401, ""
		}
		return 0, ""
	}})
	trust := props{"truststore": filepath.Join(t.TempDir(), "ca.pem")}
	if err := os.WriteFile(trust["truststore"], pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: f.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	user := props{"username": "u", "password": "s3cret"}
	newSink(t, f.URL, trust, user).mustDeliver(batchOf(t, "one"))
	newSink(t, f.URL, trust, props{"apiKey": "id:key"}).mustDeliver(batchOf(t, "two"))
	newSink(t, strings.TrimPrefix(f.URL, "https://"), props{"ssl": "true", "trust-all-certs": "true", "apiKey": "aWQ6a2V5"}).mustDeliver(batchOf(t, "three"))
	newSink(t, f.URL, user).mustFail(batchOf(t, "four"), "certificate", "set truststore")

	wrong := newSink(t, f.URL, trust, user, props{"password": "wrong"})
	_, _, err := wrong.verify()
	mustContain(t, err, "HTTP 401", "check username and password")
	for reporter := wrong.Sink.(api.ProblemReporter); ; { // before any event
		if p := reporter.Problem(); p == nil || !strings.HasPrefix(p.Reason, "connecting") {
			mustContain(t, p, "HTTP 401")
			break
		}
	}
}

func TestVerifyWritesNothingAndSaysWhatItCouldNotCheck(t *testing.T) {
	f := newFake(t)
	s := newSink(t, f.URL, props{"indexNameBuilder": "simple"})
	checked, unchecked, err := s.verify()
	if err != nil || checked != "reachable (Elasticsearch 8.17.4)" || unchecked != "the state of index flume, permission to write" {
		t.Errorf("Verify = %q, %q, %v", checked, unchecked, err)
	}
	f.set(rules{request: func(r *http.Request, _ []byte) (int, string) {
		if r.URL.Path == "/flume/_settings" {
			return 200, `{"flume":{"settings":{"index.blocks.write":"true"}}}`
		}
		return 0, ""
	}})
	_, _, err = s.verify()
	mustContain(t, err, "index flume has index.blocks.write")
	f.set(answering(200, `{"version":{"number":"6.8.0"}}`))
	_, _, err = s.verify()
	mustContain(t, err, "needs Elasticsearch 7")
	if _, received := f.stored(); received != 0 {
		t.Errorf("Verify sent %d items", received)
	}
}
