package registry

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/schema"
)

// subject is a registry with its topic.
type subject struct {
	t     testing.TB
	state *State
	log   []Record
}

func load(t testing.TB, records ...Record) *subject {
	s := &subject{t: t, state: NewState()}
	s.commit(records)
	return s
}

func (s *subject) commit(records []Record) {
	for _, r := range records {
		if err := s.state.Apply(r); err != nil {
			s.t.Fatalf("apply %s: %v", r.Key, err)
		}
	}
	s.log = append(s.log, records...)
}

func (s *subject) do(method, uri string, body []byte) (status int, answer []byte) {
	result, err := s.state.Serve(Request{method, uri, body}, func(Access, string) error { return nil })
	if refusal, ok := errors.AsType[*schema.Error](err); ok {
		return refusal.Status(), encode(refusal)
	}
	s.commit(result.Records)
	return http.StatusOK, result.Body
}

func (s *subject) expect(request string, body any, want string) {
	s.t.Helper()
	method, uri, _ := strings.Cut(request, " ")
	if _, got := s.do(method, uri, encode(body)); !bytes.Contains(got, []byte(want)) {
		s.t.Errorf("%s: got %s, want %s in it", request, got, want)
	}
}

// compacted loads what compaction would leave.
func (s *subject) compacted() *subject {
	var kept []Record
	for i, r := range s.log {
		if len(r.Value) > 0 && !slices.ContainsFunc(s.log[i+1:], func(later Record) bool { return bytes.Equal(later.Key, r.Key) }) {
			kept = append(kept, r)
		}
	}
	return load(s.t, kept...)
}

func lines(t testing.TB, name string) [][]byte {
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Split(bytes.TrimRight(text, "\n"), []byte("\n"))
}

func confluentsTopic(t testing.TB) (records []Record) {
	for _, line := range lines(t, "testdata/schemas-topic.tsv") {
		k, v, _ := bytes.Cut(line, []byte("\t"))
		records = append(records, Record{Key: k, Value: v})
	}
	return records
}

// canonical is JSON with sorted keys, and without what the recording leaves out.
func canonical(text []byte) string {
	var v any
	_ = json.Unmarshal(regexp.MustCompile(`,"ts":\d+`).ReplaceAll(text, nil), &v) // a tombstone is null
	if o, ok := v.(map[string]any); ok {
		delete(o, "message")
	}
	return string(encode(v))
}

// differences are what our answer has in the cases that docs/reference/registry.md explains.
var differences = map[string]string{
	"/schemas/ids/504?format=serialized": `"schema":"CgdkZWZhdWx0EgFw`,
	"lookup by descriptor":               `"id":504`,
	"duplicate tag":                      "both have the same tag 1",
}

func TestTheRecordedAnswersAndRecordsOfConfluent(t *testing.T) {
	s, theirs := load(t), confluentsTopic(t)
	for i, line := range lines(t, "testdata/registry-answers.jsonl") {
		var c struct {
			Case, Method, Path string
			Status             int
			Body, Answer       json.RawMessage
		}
		if err := json.Unmarshal(line, &c); err != nil {
			t.Fatal(err)
		}
		status, got := s.do(c.Method, c.Path, c.Body)
		same := status == c.Status && canonical(got) == canonical(c.Answer)
		if ours, differs := differences[c.Case]; same == differs || !bytes.Contains(got, []byte(ours)) {
			t.Errorf("line %d, %s: got %d %s\nConfluent has %d %s", i+1, c.Case, status, got, c.Status, c.Answer)
		}
		if c.Case == "duplicate tag" { // later ids count on from this one
			at := slices.IndexFunc(theirs, func(r Record) bool { return bytes.Contains(r.Key, []byte(`"dup"`)) })
			s.commit(theirs[at : at+1])
		}
	}
	texts := func(records []Record) (all []string) {
		for _, r := range records {
			if !bytes.Contains(r.Key, []byte(noopKey)) && !bytes.Contains(r.Key, []byte(clearSubjectKey)) {
				all = append(all, string(r.Key)+canonical(r.Value))
			}
		}
		return all
	}
	if got, want := texts(s.log), texts(theirs); !slices.Equal(got, want) {
		t.Errorf("our %d records are not Confluent's %d; only ours: %s", len(got), len(want), slices.DeleteFunc(got, func(r string) bool { return slices.Contains(want, r) }))
	}
	_, all := s.do("GET", "/schemas?deleted=true&subjectPrefix=:*:", nil)
	load(t, theirs...).compacted().expect("GET /schemas?deleted=true&subjectPrefix=:*:", nil, string(all))
}

func withFields(fields string) schema.Definition {
	return schema.Definition{Text: `{"type":"record","name":"R","fields":[` + fields + `]}`}
}

func TestAnIDIsNeverUsedAgain(t *testing.T) {
	s, origin := load(t), Origin{TopicID: "a"}
	s.commit(s.state.TakeOver(origin))
	s.expect("POST /subjects/a/versions", config{"schema": `"int"`}, `"id":1,`)
	s.expect("DELETE /subjects/a", nil, "[1]")
	s.expect("DELETE /subjects/a?permanent=true", nil, "[1]")
	for want, origin := range map[int]Origin{
		2: origin, 2 + idGap: {TopicID: "a mirror"},
		86401: {"a", idEpoch.AddDate(0, 0, 1).UnixMicro()}, 172801: {"a", idEpoch.AddDate(0, 0, 2).UnixMicro()},
	} {
		next := s.compacted()
		next.commit(next.state.TakeOver(origin))
		next.commit(next.state.TakeOver(origin))
		next.compacted().expect("POST /subjects/b/versions", config{"schema": `"long"`}, fmt.Sprintf(`"id":%d,`, want))
	}
}

func TestASoftDeletedSchemaKeepsItsReferences(t *testing.T) {
	s := load(t)
	s.expect("POST /subjects/a/versions", withFields(""), `"id":1,`)
	s.expect("POST /subjects/b/versions", schema.Definition{Text: `["R"]`, References: []schema.Reference{{Name: "R", Subject: "a", Version: 1}}}, `"id":2,`)
	s.expect("DELETE /subjects/b", nil, "[1]")
	s.expect("DELETE /subjects/a", nil, "[1]")
	s.expect("DELETE /subjects/a?permanent=true", nil, "42206")
	s.expect("POST /subjects/a/versions", withFields(""), `"version":2,`)
	s.expect("GET /schemas/ids/2/schema?format=resolved", nil, withFields("").Text)
}

func TestOnlyTransitiveLevelsLookAtAllVersions(t *testing.T) {
	for _, level := range schema.Levels {
		s := load(t)
		s.expect("PUT /config", config{"compatibility": level}, level)
		s.expect("POST /subjects/a/versions", withFields(`{"name":"a","type":"int","default":0}`), `"version":1`)
		s.expect("POST /subjects/a/versions", withFields(""), `"version":2`)
		want := `"version":3`
		if strings.HasSuffix(level, "TRANSITIVE") {
			want = "field a: "
		}
		s.expect("POST /subjects/a/versions", withFields(`{"name":"a","type":"string","default":""}`), want)
	}
}

func TestAnImportedSchemaIsKeptAndFound(t *testing.T) {
	s, lax := load(t), withFields(`{"type":"int","name":"a-b","default":null}`)
	s.expect("PUT /mode", config{"mode": "IMPORT"}, "IMPORT")
	s.expect("POST /subjects/a/versions", schema.Version{ID: 7, Definition: lax}, `"id":7`)
	s.expect("PUT /mode", config{"mode": "READWRITE"}, "READWRITE")
	s.expect("GET /schemas/ids/7/schema", nil, lax.Text)
	s.expect("POST /subjects/a/versions", withFields(`{"name":"a-b","type":"int","default":null}`), `"id":7`)
}

func FuzzARequest(f *testing.F) {
	f.Add("POST", "/contexts/.c/subjects/s/versions?normalize=true", []byte(`{"schema":"\"In\"","references":[{"name":"In","subject":":.:in","version":-1}]}`))
	f.Add("PUT", "/config/s", []byte(`{"alias":"in"}`))
	f.Add("DELETE", "/subjects/s/versions/latest", []byte(nil))
	records := confluentsTopic(f)[:30]
	f.Fuzz(func(t *testing.T, method, uri string, body []byte) {
		if status, answer := load(t, records...).do(method, uri, body); status >= 500 || len(answer) == 0 {
			t.Errorf("got %d %s", status, answer)
		}
	})
}

// BenchmarkLoad applies the records of 10,000 subjects, each with a schema of twenty fields.
func BenchmarkLoad(b *testing.B) {
	var records []Record
	for i := 1; i <= 10_000; i++ {
		var fields []string
		for n := range 20 {
			fields = append(fields, fmt.Sprintf(`{"name":"field_%d_%d","type":["null","string"]}`, i, n))
		}
		e := entry{Subject: fmt.Sprint("subject-", i), Version: 1, ID: i, content: content{Definition: withFields(strings.Join(fields, ","))}}
		records = append(records, e.record())
	}
	for b.Loop() {
		load(b, records...)
	}
}
