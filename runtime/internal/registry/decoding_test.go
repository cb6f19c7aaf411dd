package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// client is refused the paths that contain any of hidden.
func (s *subject) client(hidden ...string) *schema.Client {
	return &schema.Client{Send: func(_ context.Context, method, path string, body []byte) ([]byte, error) {
		for _, part := range hidden {
			if strings.Contains(path, part) {
				return nil, Refuse(Forbidden, "no")
			}
		}
		result, err := s.state.Serve(Request{method, path, body}, func(Access, string) error { return nil })
		s.commit(result.Records)
		return result.Body, err
	}}
}

func (s *subject) decoder(hidden ...string) *schema.Decoder {
	return schema.NewDecoder(s.client(hidden...), formats.Parse)
}

// add returns the prefix of the schema's records.
func (s *subject) add(subject, format, text string, refs ...schema.Reference) string {
	s.t.Helper()
	v, err := s.client().Register(s.t.Context(), subject, schema.Definition{Type: format, Text: text, References: refs})
	if err != nil {
		s.t.Fatalf("register %s: %v", text, err)
	}
	return string(schema.AppendID(nil, v.ID))
}

func (s *subject) reads(d *schema.Decoder, topic, value, want string) {
	s.t.Helper()
	if got, err := d.Topic(topic).JSON(s.t.Context(), []byte(value), nil); !strings.Contains(fmt.Sprint(string(got), err), want) || schema.Retryable(err) {
		s.t.Errorf("%x in %q: got %s (%v), want %s", value, topic, got, err, want)
	}
}

func unchecked(t testing.TB) *subject {
	s := load(t)
	s.expect("PUT /config", config{"compatibility": "NONE"}, "NONE")
	return s
}

func avroRecord(name, field, typ string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":%q,"type":%q}]}`, name, field, typ)
}

func ref(name, subject string, version int) schema.Reference {
	return schema.Reference{Name: name, Subject: subject, Version: version}
}

func TestAnIDIsReadInTheContextOfItsTopic(t *testing.T) {
	s := unchecked(t)
	one := s.add("a-value", "", avroRecord("R", "a", "int"))
	s.add(":.x:b-value", "", avroRecord("R", "b", "int"))
	s.add(":.y:c-R", "", avroRecord("R", "c", "string"))
	two := s.add(":.x:near-value", "", avroRecord("S", "r", "R"), ref("R", "b-value", 1))
	three := s.add(":.x:far-value", "", avroRecord("S", "r", "R"), ref("R", ":.:a-value", 1))
	d := s.decoder()
	for _, c := range [][3]string{
		{"a", one + "\x02", `{"a":1}`}, {"b", one + "\x02", `{"b":1}`}, {"c", one + "\x00", `{"c":""}`},
		{"copy", one + "\x02", "ambiguous"}, {"", one + "\x02", "ambiguous"}, {"copy", one + "\x02z", `{"c":"z"}`},
		{"near", two + "\x02", `{"r":{"b":1}}`}, {"far", three + "\x02", `{"r":{"a":1}}`}, {"a", two + "\x02", "not found"},
	} {
		s.reads(d, c[0], c[1], c[2])
	}
	s.reads(s.decoder("/contexts"), "b", one+"\x02", `{"b":1}`)
	s.reads(s.decoder(".x", ".y"), "a", one+"\x02", `{"a":1}`)
	s.reads(s.decoder(".x", ".y"), "b", one+"\x02", "may not read")

	encode, err := d.Encoder(t.Context(), s.client(), ":.x:b-value", schema.Latest, "")
	if err == nil {
		_, err = encode([]byte(`{"b":1}`))
	}
	err = errors.Join(err, schema.Rule{On: true, Payload: true}.Check(t.Context(), d, "b", []byte(one+"\x02"), nil),
		schema.Rule{On: true, Payload: true, ByRecord: true, WithTopic: true}.Check(t.Context(), d, "c", []byte(one+"\x02z"), nil))
	if err != nil {
		t.Error(err)
	}

	server := httptest.NewServer(s)
	defer server.Close()
	for _, c := range [][3]string{{".", one, `{"a":1}`}, {".x", one, `{"b":1}`}, {".x", two, `{"r":{"b":1}}`}, {".x", three, `{"r":{"a":1}}`}} {
		client, err := schema.NewClient(server.URL+"/contexts/"+c[0], "")
		if err != nil {
			t.Fatal(err)
		}
		s.reads(schema.NewDecoder(client, formats.Parse), "copy", c[1]+"\x02", c[2])
	}
}

func (s *subject) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	body, _ := io.ReadAll(q.Body)
	status, answer := s.do(q.Method, q.URL.RequestURI(), body)
	w.WriteHeader(status)
	_, _ = w.Write(answer)
}

func TestOneNameInTwoVersions(t *testing.T) {
	avro := [2]string{avroRecord("Line", "m", "M"), `{"type":"record","name":"O","fields":[{"name":"l","type":["null","Line"]},{"name":"m","type":"M"}]}`}
	proto := [2]string{`import "M"; message Line { optional M m = 1; }`, `import "Line"; import "M"; message O { optional M m = 1; }`}
	json := [2]string{`{"$ref":"M"}`, `{"properties":{"l":{"$ref":"Line"},"m":{"$ref":"./M#"}}}`}
	for _, c := range []struct {
		format                  string
		users                   [2]string
		old, new, payload, want string
	}{
		{"", avro, avroRecord("M", "cents", "int"), avroRecord("M", "euros", "int"), "\x00\x02", "ambiguous"},
		{"", avro, avroRecord("M", "n", "int"), avroRecord("M", "n", "long"), "\x00\x02", `{"n":1}`},
		{"", avro, avroRecord("M", "n", "int"), avroRecord("M", "s", "string"), "\x00\x02z", `{"s":"z"}`},
		{schema.Protobuf, proto, `message M {}`, `message M { optional int32 n = 1; }`, "\x00\x0a\x00", `{"n":null}`},
		{schema.Protobuf, proto, `message M { optional int32 a = 1; }`, `message M { optional int32 b = 2; }`, "\x00\x0a\x02\x10\x01", `{"b":1}`},
		{schema.Protobuf, proto, `message M { optional int32 a = 1; }`, `message M { optional int32 b = 1; }`, "\x00\x0a\x02\x08\x01", "ambiguous"},
		{schema.JSON, json, `{"type":"integer"}`, `{"type":"string"}`, `{"l":1,"m":"z"}`, `"z"`},
	} {
		s := unchecked(t)
		s.add("m", c.format, c.old)
		s.add("m", c.format, c.new)
		s.add("line", c.format, c.users[0], ref("M", "m", 1))
		value := s.add("t-value", c.format, c.users[1], ref("Line", "line", 1), ref("M", "m", 2)) + c.payload
		s.reads(s.decoder(), "t", value, c.want)
		if err := (schema.Rule{On: true, Payload: true}).Check(t.Context(), s.decoder(), "t", []byte(value), nil); (err != nil) != (c.want == "ambiguous") {
			t.Errorf("validate %x with %s: %v", value, c.new, err)
		}
	}
}

func TestADescriptorKeepsItsMessageIndexes(t *testing.T) {
	const (
		text = `syntax = "proto3"; message O { map<string, string> tags = 1; message Paid { int32 paid = 1; } message Refund { int32 refund = 1; } }`
		// protoc's, in which TagsEntry is the first nested message.
		descriptor = "CgduLnByb3RvInwKAU8SGgoEdGFncxgBIAMoCzIMLk8uVGFnc0VudHJ5GisKCVRhZ3NFbnRyeRILCgNrZXkYASABKAkSDQoFdmFsdWUYAiABKAk6AjgBGhQKBFBhaWQSDAoEcGFpZBgBIAEoBRoYCgZSZWZ1bmQSDgoGcmVmdW5kGAEgASgFYgZwcm90bzM="
	)
	want := map[string]string{text: "ambiguous", descriptor: `{"paid":5}`}
	for _, normalize := range []bool{false, true} {
		for _, order := range [][]string{{text, descriptor}, {descriptor, text}} {
			s := load(t)
			s.expect("PUT /config", config{"normalize": normalize}, "normalize")
			for _, sent := range append(order, order...) {
				s.reads(s.decoder(), "t", s.add("t-value", schema.Protobuf, sent)+"\x04\x00\x02\x08\x05", want[sent])
			}
			s.expect("GET /subjects/t-value/versions", nil, "[1,2]")
		}
	}
}

func TestABinaryKeyIsNotReadWithTheSchemaThatItSpells(t *testing.T) {
	s := unchecked(t)
	key, value := s.add("a-key", "", `"string"`), s.add("a-value", "", `"long"`)
	other, named := s.add("b-value", "", `"int"`), s.add("Id", "", avroRecord("Id", "n", "int"))
	const binary, unknown = "no schema id", "\x00\x00\x01\x8b\xcf\xe5\x68\x00"
	d := s.decoder()
	for _, c := range [][4]string{
		{"a", key + "\x04ab", "", `"ab"`}, {"a", unknown, "", "not found"},
		{"b", key + "\x04ab", other, binary}, {"b", other + "\x80\x80\x01", "", binary}, {"b", unknown, other, binary}, {"b", value + "\x02", other, binary},
		{"copy", key + "\x06abc", "", `"abc"`}, {"copy", key + "\x04ab", "", "ambiguous"}, {"copy", key + "\x04ab", value, `"ab"`}, {"copy", key + "\x04ab", "", `"ab"`},
		{"c", key + "\x04ab", other, binary}, {"c", key + "\x04ab", "", binary}, {"c", key + "\x7fabc", "", binary},
		{"d", named + "\x80\x80\x01", other, `{"n":8192}`}, {"d", named + "\x80\x80\x01", named, binary},
	} {
		if got, err := d.Topic(c[0]).Key(t.Context(), schema.Record{Key: []byte(c[1]), Value: []byte(c[2])}); !strings.Contains(fmt.Sprint(string(got), err), c[3]) {
			t.Errorf("%q: got %s (%v)", c, got, err)
		}
	}
}

func TestVersionsAreTheNearestOfTheTopicsSubject(t *testing.T) {
	s := unchecked(t)
	s.add("a-value", "", `"int"`)
	value := []byte(s.add(":.x:a", "", avroRecord("R60", "n", "int")) + "\x00")
	s.expect("PUT /config/:.x:", config{"compatibility": "NONE"}, "NONE")
	for i := range 120 {
		s.add(":.x:t-value", "", avroRecord(fmt.Sprint("R", i+1), "n", "int"))
	}
	s.expect("DELETE /subjects/:.x:t-value/versions/10", nil, "10")
	d := s.decoder().Topic("t")
	own, _, _ := d.Open(t.Context(), value, nil)
	if all, err := d.Versions(t.Context(), value, nil); len(all) != 100 || all[0].RecordName(nil) != "R10" || all[50] != own {
		t.Errorf("got %d versions (%v), want 10 to 109", len(all), err)
	}
	if all, err := s.decoder("/versions").Topic("t").Versions(t.Context(), value, nil); all != nil || err != nil {
		t.Errorf("a refusal gives %v, %v", all, err)
	}
	if n := testing.AllocsPerRun(10, func() { _, _, _ = d.Open(t.Context(), value, nil) }); n > 0 {
		t.Errorf("Open allocates %v times", n)
	}
}

func TestTheCacheStaysInItsPoolAndKeepsWhatIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, pool := unchecked(t), membudget.NewPool(100<<10)
		d, busy := schema.NewDecoderIn(pool, s.client(), formats.Parse), []byte(s.add("t-value", "", `"null"`))
		first, _, _ := d.Open(t.Context(), busy, nil)
		for i := range 50 {
			time.Sleep(2 * time.Second)
			s.reads(d, "t", s.add("t-value", "", avroRecord(fmt.Sprint("R", i), "n", "null")), `{"n":null}`)
			if again, _, _ := d.Open(t.Context(), busy, nil); again != first || pool.Room(1) < 0 || pool.Stats().Used == 0 {
				t.Fatalf("after %d schemas the pool is %+v, and the busy one is kept: %v", i, pool.Stats(), again == first)
			}
		}
	})
}

func TestLargeRecordsWaitForMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := unchecked(t)
		d, id := s.decoder(), s.add("t-value", schema.JSON, `{}`)
		full, overdraft := schema.WorkPool().Lease(), schema.WorkPool().Lease()
		full.Resize(schema.WorkPool().Limit())
		defer full.Release()
		overdraft.Wait(1, nil)
		check := func(items int) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return schema.Rule{On: true, Payload: true}.Check(ctx, d, "t", []byte(id+"["+strings.Repeat("0,", items)+"0]"), nil)
		}
		small, waiting := check(1), check(1000)
		if overdraft.Release(); small != nil || !schema.Retryable(waiting) || check(1000) != nil {
			t.Errorf("with a full pool a small record got %v, and a large one %v", small, waiting)
		}
	})
}

func TestAClientGetsPastServersThatFailOrHang(t *testing.T) {
	tier.Medium(t)
	s := unchecked(t)
	value := s.add("t-value", "", `"int"`) + "\x02"
	var hangs atomic.Int32
	var urls []string
	for _, serve := range []http.HandlerFunc{
		func(_ http.ResponseWriter, q *http.Request) { hangs.Add(1); <-q.Context().Done() },
		func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) },
		func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		http.NotFound,
		s.ServeHTTP,
	} {
		server := httptest.NewServer(serve)
		defer server.Close()
		urls = append(urls, strings.Replace(server.URL, "//", "//me:hu,sh@", 1))
	}
	client, err := schema.NewClient(strings.Join(urls, ", "), "")
	if err != nil {
		t.Fatal(err)
	}
	for range 10 {
		s.reads(schema.NewDecoder(client, formats.Parse), "t", value, "1")
	}
	if hangs.Load() >= 10 {
		t.Error("every request begins with the server that hangs")
	}
	client, _ = schema.NewClient(urls[1]+","+urls[2], "")
	if _, err := client.Subjects(t.Context()); !schema.Retryable(err) || strings.Contains(err.Error(), "hu,sh") {
		t.Errorf("without a working server: %v", err)
	}
}
