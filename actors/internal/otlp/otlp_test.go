package otlp

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/pb"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// sample has every field, and every type of value.
func sample(t testing.TB) []byte {
	text, err := os.ReadFile("testdata/logs.json")
	var compact bytes.Buffer
	if err != nil || json.Compact(&compact, text) != nil {
		t.Fatal("testdata/logs.json is not readable JSON", err)
	}
	return compact.Bytes()
}

func decode(t testing.TB, e Encoding, data []byte) *Request {
	t.Helper()
	r, err := e.Decode(data)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func slabOf(r *Request) (*record.Slab, Partial) {
	slab := record.NewSlab(0)
	events, partial := r.Events(time.UnixMilli(5))
	for i := range events {
		events[i].AppendTo(slab)
	}
	return slab, partial
}

func requestOf(slab *record.Slab, defaults map[string]string) *Request {
	b := NewBuilder(defaults)
	for i := range slab.Len() {
		b.Add(slab, i)
	}
	return &b.Request
}

func TestLogRecordsSurviveBeingEvents(t *testing.T) {
	want := sample(t)
	slab, partial := slabOf(decode(t, Protobuf, Protobuf.Encode(decode(t, JSON, want))))
	stored, err := slab.Encode(nil, 0)
	if err == nil {
		slab, err = record.Decode(stored)
	}
	if err != nil {
		t.Fatal(err)
	}
	if got := JSON.Encode(requestOf(slab, nil)); !bytes.Equal(got, want) || partial != (Partial{}) {
		t.Errorf("%v\n got %s\nwant %s", partial, got, want)
	}
	for name, want := range map[string]string{
		"timestamp": "1767323045123", "resource.service.name": "shop", "order": "-9007199254740993", "attribute.timestamp": "noon", "attribute.resource.x": "2.0",
		"otlp.trace_id": "5b8efff798038103d269b633813fc60c", "otlp.json": `["order","attribute.resource.x","attribute.attribute.y","resource.process.pid","scope.beta"]`,
	} {
		if got, _ := slab.Header(0, name); string(got) != want {
			t.Errorf("header %s is %q, want %q", name, got, want)
		}
	}
	if got, want := string(slab.Body(1)), `{"z":[1e+21,{"$double":"NaN"},{"$bytes":"/wA="},null,[]],"a":{"$$bytes":"AA=="}}`; got != want {
		t.Errorf("the body is %s, want %s", got, want)
	}
}

func TestAnyEventBecomesAValidLogRecord(t *testing.T) {
	slab := record.NewSlab(0)
	slab.SetTime(7)
	slab.Append([]byte("\xff"))
	for _, h := range [][2]string{{"timestamp", "3"}, {"otlp.span_id", "12"}, {"otlp.flags", "4294967296"}, {"otlp.body", "json"}, {"h\xff", "x"}, {"resource.a", "own"}} {
		slab.SetHeader(0, h[0], []byte(h[1]))
	}
	want := `{"resourceLogs":[{"resource":{"attributes":[{"key":"a","value":{"stringValue":"own"}},{"key":"b","value":{"stringValue":"2"}}]},"scopeLogs":[{"scope":{},"logRecords":[` +
		`{"timeUnixNano":"3000000","observedTimeUnixNano":"7000000","body":{"bytesValue":"/w=="},"attributes":[{"key":"otlp.span_id","value":{"stringValue":"12"}},` +
		`{"key":"otlp.flags","value":{"stringValue":"4294967296"}},{"key":"h` + "\uFFFD" + `","value":{"stringValue":"x"}}]}]}]}]}`
	if got := string(JSON.Encode(requestOf(slab, map[string]string{"a": "1", "b": "2"}))); got != want {
		t.Errorf(" got %s\nwant %s", got, want)
	}
}

func TestATimestampInAnotherFormIsTheRecordsTime(t *testing.T) {
	for _, stamp := range []string{"1772409000", "1772409000000000", "2026-03-01T23:50:00Z"} {
		slab := record.NewSlab(0)
		slab.Append(nil)
		slab.SetHeader(0, timestampHeader, []byte(stamp))
		if got := entryOf(slab, 0).record.Time; got != 1772409000e9 {
			t.Errorf("timestamp %s: got %d", stamp, got)
		}
	}
}

func jsonRequest(records string) []byte {
	return []byte(`{"resourceLogs":[{"scopeLogs":[{"logRecords":[` + records + `]}]}]}`)
}

func TestJSONAsOtherSendersWriteIt(t *testing.T) {
	r := decode(t, JSON, jsonRequest(`{"timeUnixNano":12,"severityNumber":"SEVERITY_NUMBER_WARN2","flags":"1","spanId":"EEE19B7EC3C1B174","body":{"intValue":5},"future":[{}],"traceId":null}`))
	want := `{"timeUnixNano":"12","severityNumber":14,"body":{"intValue":"5"},"flags":1,"spanId":"eee19b7ec3c1b174"}`
	if got := string(JSON.Encode(r)); !strings.Contains(got, want) {
		t.Errorf("got %s, want %s in it", got, want)
	}
}

func TestLimitsRejectARecordOrTheRequest(t *testing.T) {
	tier.Medium(t)
	nested := func(depth int) string {
		return `{"body":` + strings.Repeat(`{"arrayValue":{"values":[`, depth) + "{}" + strings.Repeat("]}}", depth) + "}"
	}
	wide := `{"attributes":[` + strings.Repeat(`{"key":"k"},`, AttributesMax) + `{}]}`
	r := decode(t, JSON, jsonRequest(strings.Join([]string{nested(DepthMax + 1), nested(DepthMax), nested(500), wide}, ",")))
	for _, e := range []Encoding{JSON, Protobuf} {
		slab, partial := slabOf(decode(t, e, e.Encode(r)))
		if slab.Len() != 1 || partial != (Partial{3, errTooDeep.Error()}) || e.DecodeResponse(e.EncodeResponse(partial)) != partial {
			t.Errorf("%s: %d events, %v", e, slab.Len(), partial)
		}
	}
	for e, data := range map[Encoding][]byte{
		JSON:     jsonRequest(strings.Repeat("0,", ElementsMax) + "0"),
		Protobuf: pb.Builder{}.Message(1, pb.Builder{}.Message(1, bytes.Repeat([]byte{1<<3 | 2, 0}, ElementsMax+1))),
	} {
		if _, err := e.Decode(data); !errors.Is(err, ErrTooMany) {
			t.Errorf("%s: got %v", e, err)
		}
	}
	empty := pb.Builder{}.Message(1, pb.Builder{}.Message(2, bytes.Repeat([]byte{2<<3 | 2, 0}, RecordsMax+1)))
	if _, err := Protobuf.Decode(empty); !errors.Is(err, ErrTooMany) {
		t.Errorf("too many log records: got %v", err)
	}
}

// Whatever is accepted is sent on as something that is accepted again.
func FuzzDecode(f *testing.F) {
	f.Add(sample(f), true)
	f.Add(Protobuf.Encode(decode(f, JSON, sample(f))), false)
	f.Fuzz(func(t *testing.T, data []byte, isJSON bool) {
		e := map[bool]Encoding{true: JSON, false: Protobuf}[isJSON]
		r, err := e.Decode(data)
		if err != nil {
			return
		}
		slab, _ := slabOf(r)
		if again, _ := slabOf(decode(t, e, e.Encode(requestOf(slab, nil)))); again.Len() != slab.Len() {
			t.Errorf("%d events became %d", slab.Len(), again.Len())
		}
	})
}

func BenchmarkMapping(b *testing.B) {
	const n = 500
	plain := record.NewSlab(0)
	for i := range n {
		plain.Append(fmt.Appendf(nil, "%0200d", i))
	}
	for _, name := range []string{"timestamp", "otlp.severity_number", "thread", "logger", "resource.service.name", "resource.host.name"} {
		plain.SetCommon(name, []byte("9"))
	}
	for _, e := range []Encoding{Protobuf, JSON} {
		data := e.Encode(requestOf(plain, nil))
		for name, step := range map[string]func(){
			"source": func() { slab, _ := slabOf(decode(b, e, data)); slab.Release() },
			"sink":   func() { e.Encode(requestOf(plain, nil)) },
		} {
			b.Run(string(e)+"/"+name, func(b *testing.B) {
				for b.Loop() {
					step()
				}
				b.ReportMetric(float64(n*b.N)/b.Elapsed().Seconds(), "events/s")
			})
		}
	}
}
