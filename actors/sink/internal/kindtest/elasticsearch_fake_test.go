package kindtest_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/elasticsearch"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// document is one item of a bulk request.
type document struct{ op, index, id, source string }

// fake is a server that speaks the bulk API.
type fake struct {
	*httptest.Server
	t *testing.T

	mu       sync.Mutex
	docs     []document // in the order of their first arrival
	received int        // items, with repeats
	rules    rules
}

// rules make the fake misbehave. A status of 0 is the normal answer.
type rules struct {
	request func(r *http.Request, body []byte) (status int, answer string)
	item    func(document) (status int, errType, reason string)
	hangUp  bool // after storing a request
}

func newFake(t *testing.T) *fake {
	f := &fake{t: t}
	f.Server = httptest.NewServer(f)
	t.Cleanup(f.Close)
	return f
}

func (f *fake) set(r rules) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = r
}

func (f *fake) stored() (docs []document, received int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.docs), f.received
}

func (f *fake) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.rules.request != nil {
		if status, answer := f.rules.request(r, body); status != 0 {
			w.WriteHeader(status)
			_, _ = io.WriteString(w, answer)
			return
		}
	}
	switch r.URL.Path {
	case "/":
		_, _ = io.WriteString(w, `{"version":{"number":"8.17.4"}}`)
	case "/_bulk":
		items := f.bulk(body)
		if f.rules.hangUp {
			panic(http.ErrAbortHandler)
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"items": items})
	default:
		w.WriteHeader(http.StatusForbidden)
	}
}

// indexProbe is what the sink sends to find out whether an index takes writes.
const indexProbe = "{]"

func (f *fake) bulk(body []byte) (items []any) {
	body = regexp.MustCompile(`(?m)^\{"delete":\{"_index".*\n`).ReplaceAll(body, []byte("${0}{}\n")) // it has no document
	for pair := range slices.Chunk(slices.Collect(bytes.Lines(body)), 2) {
		var action map[string]map[string]string
		if err := json.Unmarshal(pair[0], &action); err != nil || len(pair) != 2 || !json.Valid(pair[1]) && string(pair[1]) != indexProbe+"\n" {
			f.t.Errorf("malformed bulk item: %q", pair)
			return nil
		}
		for op, meta := range action {
			items = append(items, map[string]any{op: f.put(document{op, meta["_index"], meta["_id"], strings.TrimSuffix(string(pair[1]), "\n")})})
		}
	}
	return items
}

func (f *fake) put(d document) map[string]any {
	f.received++
	if f.rules.item != nil {
		if status, errType, reason := f.rules.item(d); status != 0 {
			return map[string]any{"status": status, "error": map[string]string{"type": errType, "reason": reason}}
		}
	}
	switch at := slices.IndexFunc(f.docs, func(o document) bool { return o.id == d.id && o.index == d.index }); {
	case d.op == "delete" && at < 0:
		return map[string]any{"status": 404}
	case d.op == "delete":
		f.docs = slices.Delete(f.docs, at, at+1)
		return map[string]any{"status": 200}
	case at < 0:
		f.docs = append(f.docs, d)
		return map[string]any{"status": 201}
	case d.op == "create":
		return map[string]any{"status": 409, "error": map[string]string{"type": "version_conflict_engine_exception"}}
	default:
		f.docs[at] = d
		return map[string]any{"status": 200}
	}
}

// props are a sink's properties.
type props = map[string]string

// subject is a sink with what it has set aside and logged.
type subject struct {
	api.Sink
	t    *testing.T
	dead []string // "body: code: reason"
	log  bytes.Buffer
}

func newSink(t *testing.T, hosts string, more ...props) *subject {
	t.Helper()
	s, err := tryNewSink(t, api.Env{}, hosts, more...)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func tryNewSink(t *testing.T, env api.Env, hosts string, more ...props) (s *subject, err error) {
	texts := props{"hostNames": hosts}
	for _, m := range more {
		maps.Copy(texts, m)
	}
	s = &subject{t: t}
	env.Log, env.Counters = slog.New(slog.NewTextHandler(&s.log, nil)), new(api.Counters)
	env.DeadLetter = func(slab *record.Slab, i int, code, reason string) {
		s.dead = append(s.dead, fmt.Sprintf("%.40s: %s: %s", slab.Body(i), code, reason))
	}
	if s.Sink, err = elasticsearch.New(topologies.SettingsOf(kinds.Sink, "elasticsearch", texts), env); err == nil {
		t.Cleanup(func() { _ = s.Close() })
	}
	return s, err
}

// readTime is when the tests' events were read: 2023-11-14T22:13:20Z.
const readTime = 1_700_000_000_000

// batchOf is a batch at position 0 of a file channel.
func batchOf(t *testing.T, bodies ...string) *api.Batch {
	slab := record.NewSlab(256)
	t.Cleanup(slab.Release)
	slab.SetTime(readTime)
	for _, body := range bodies {
		slab.Append([]byte(body))
	}
	return &api.Batch{Views: []record.View{slab.View()}, Channel: "c1", Origin: "store/a1/c1", Places: []record.Offset{0}}
}

// eventOf is a batch of one event, with headers given as name, value, …
func eventOf(t *testing.T, body string, headers ...string) *api.Batch {
	batch := batchOf(t, body)
	for pair := range slices.Chunk(headers, 2) {
		batch.Views[0].Slab.SetHeader(0, pair[0], []byte(pair[1]))
	}
	return batch
}

func (s *subject) mustDeliver(batch *api.Batch) {
	s.t.Helper()
	if err := s.Deliver(s.t.Context(), batch); err != nil {
		s.t.Fatalf("Deliver: %v", err)
	}
}

// mustFail checks that a delivery is to be retried, for a cause with these words.
func (s *subject) mustFail(batch *api.Batch, words ...string) {
	s.t.Helper()
	before := len(s.dead)
	mustContain(s.t, s.Deliver(s.t.Context(), batch), words...)
	if len(s.dead) > before {
		s.t.Errorf("a failed delivery made dead letters: %q", s.dead[before:])
	}
}

func (s *subject) verify() (checked, unchecked string, err error) {
	v := s.Sink.(api.PartialVerifier)
	err = v.Verify(s.t.Context())
	checked, unchecked = v.Verified()
	return checked, unchecked, err
}

func mustContain(t *testing.T, got any, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(fmt.Sprint(got), word) {
			t.Errorf("got %v, want it to contain %q", got, word)
		}
	}
}
