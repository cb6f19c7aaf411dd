package interceptor_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/record"
)

// deadLetters notes "code: reason: event" for each event.
type deadLetters []string

func (d *deadLetters) Add(batch *record.Slab, i int, code, reason string) {
	*d = append(*d, code+": "+reason+": "+texts(batch)[i])
}

func newRejecting(t testing.TB, typ string, kv ...string) (interceptor.Interceptor, *deadLetters) {
	t.Helper()
	dead := new(deadLetters)
	chain, err := interceptor.Chain(settingsOf(typ, kv...), interceptor.Env{DeadLetters: dead})
	if err != nil {
		t.Fatalf("%s %v: %v", typ, kv, err)
	}
	return chain[0], dead
}

// bodies is batchOf for bodies that may contain its separator.
func bodies(all ...string) *record.Slab {
	batch := record.NewSlab(0)
	for _, body := range all {
		batch.Append([]byte(body))
	}
	return batch
}

func TestJSONCopiesFieldsToHeaders(t *testing.T) {
	const body = ` {"a":{"b":"x\ty\u00e9\ud83d\ude00","n":-1.50e3,"e":""},"l":[1,{"k":true}],"d.e":null,"\u0066":"plain","g.h":7,"dup":{"v":1},"dup":{}} `
	for path, want := range map[string]string{
		"a.b": "h=x\tyé😀;", "$.a.n": "h=-1.50e3;", "a.e": "h=;", "l[1].k": "h=true;", "l": `h=[1,{"k":true}];`, "f": "h=plain;", "['g.h']": "h=7;",
		"['d.e']": "", "dup.v": "", "l[2]": "", "l.k": "", "a[0]": "", "b": "",
	} {
		one, _ := newRejecting(t, "json", "headers.h", path)
		check(t, intercept(t, one, bodies(body, "{}")), want+"|"+body, "|{}")
	}
	one, _ := newRejecting(t, "json", "headers.a.b", "v", "headers.c", "v", "defaults.c", "none", "preserveExisting", "true")
	check(t, intercept(t, one, batchOf(`a.b=old|{"v":1}`, `{}`)), `a.b=old;c=1;|{"v":1}`, `c=none;|{}`)
}

func TestJSONConvertsTimes(t *testing.T) {
	for _, c := range []struct{ value, format, zone, output, want string }{
		{`1700000000`, "", "", "", "1700000000000"},
		{`"1700000000123"`, "", "", "", "1700000000123"},
		{`1700000000123456`, "", "", "", "1700000000123"},
		{`1700000000123456789`, "", "", "nanos", "1700000000123456789"},
		{`1700000000.123`, "seconds", "", "", "1700000000123"},
		{`1.700000000123E9`, "", "", "micros", "1700000000123000"},
		{`-1.5`, "SECONDS", "", "", "-1500"},
		{`12345`, "millis", "", "seconds", "12"},
		{`"2023-11-14T22:13:20.123456Z"`, "", "", "", "1700000000123"},
		{`"2023-11-15T03:43:20,5+05:30"`, "iso8601", "", "", "1700000000500"},
		{`"2023-11-15 06:13:20"`, "", "Asia/Shanghai", "", "1700000000000"},
		{`"2023-11-14T17:13-0500"`, "", "", "", "1699999980000"},
		{`"2023-11-15"`, "", "GMT+8", "iso8601", "2023-11-15T00:00:00.000+08:00"},
		{`"14\/Nov\/2023:23:13:20 +0100"`, "dd/MMM/yyyy:HH:mm:ss Z", "", "", "1700000000000"},
		{`20231115`, "yyyyMMdd", "+08:00", "", "1699977600000"},
		{`1700000000`, "", "Asia/Shanghai", "yyyy-MM-dd", "2023-11-15"},
		{`1700000000`, "", "UTC", "yyyy年MM月", "2023年11月"},
		{`"2023-11-14 22:13:20.987654"`, "yyyy-MM-dd HH:mm:ss.SSSSSS", "UTC", "micros", "1700000000987654"},
		{`"2023-11-14T22:13:20.987654321+0000"`, "yyyy-MM-dd'T'HH:mm:ss.SSSXXX", "", "", "1700000000987"},
		{`"2023-11-14 22:13:20.5"`, "yyyy-MM-dd HH:mm:ss.SSS", "UTC", "ss.SSSSSS", "20.500000"},
		{`"2023-11-15 06:13:20.1+08:00"`, "yyyy-MM-dd HH:mm:ss", "UTC", "", "1700000000000"},
		{`"2023-11-14 12:13:20"`, "yyyy-MM-dd hh:mm:ss", "UTC", "HH", "12"},
		{`"2023-11-14 22:13:20"`, "yyyy-MM-dd", "UTC", "yyyyMMdd", "20231114"},
		{`20231114221320`, "", "UTC", "", "1700000000000"},
		{`"20231114221320123"`, "", "UTC", "", "1700000000123"},
		{`"20231115T061320+0800"`, "iso8601", "", "", "1700000000000"},
		{`20231115`, "", "+08:00", "", "1699977600000"},
		{`20231314221320`, "", "", "", ""},
		{`20231114221320`, "millis", "", "", ""},
		{`20231114221320`, "yyyyMMdd", "", "", ""},
		{`1700000000`, "millis", "", "", ""},
		{`1700000000000`, "nanos", "", "", ""},
		{`"14/11/2023"`, "MM/dd/yyyy", "", "", ""},
		{`"2023-11-14"`, "yyyy-MM-DD", "", "", ""},
		{`"2023-11-14 10:13 PM"`, "yyyy-MM-dd HH:mm", "", "", ""},
		{`"2023-02-29"`, "", "", "", ""},
		{`"2023-11-14T24:00:00Z"`, "", "", "", ""},
		{`1700000000000`, "seconds", "", "", ""},
		{`99999999999999999999`, "", "", "", ""},
		{`"9999-01-01"`, "", "", "nanos", ""},
		{`1700000000`, "iso8601", "", "", ""},
		{`""`, "", "", "", ""},
		{`[1]`, "", "", "", ""},
	} {
		kv := []string{"time.field", "ts"}
		for name, value := range map[string]string{"time.format": c.format, "time.zone": c.zone, "time.output": c.output} {
			if value != "" {
				kv = append(kv, name, value)
			}
		}
		one, _ := newRejecting(t, "json", kv...)
		batch := bodies(`{"ts":` + c.value + `}`)
		intercept(t, one, batch)
		if got, _ := batch.Header(0, "timestamp"); string(got) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestJSONKeepsDropsOrDeadLetters(t *testing.T) {
	in := []string{`{"ts":1,"id":2}`, `x=1|{"ts":1`, `[1]`, `{"ts" 1}`, `{"id":3}`, `{"id":4,"ts":"soon"}`, strings.Repeat("[", 600)}
	one, dead := newRejecting(t, "json", "time.field", "ts", "headers.id", "id", "onMissing", "deadletter")
	check(t, intercept(t, one, batchOf(in...)), `id=2;timestamp=1000;|`+in[0])
	check(t, *dead,
		`invalid_json: invalid JSON: unexpected end of the body: x=1;|{"ts":1`,
		`invalid_json: the body is JSON, but not an object: |[1]`,
		`invalid_json: invalid JSON at byte 7: |{"ts" 1}`,
		`missing_field: the field ts is missing or null: |{"id":3}`,
		`invalid_time: the field ts is not a time in the format of time.format: |`+in[5],
		`invalid_json: JSON is nested more than 512 levels deep: |`+in[6])

	one, dead = newRejecting(t, "json", "onInvalid", "drop", "accept", "any")
	check(t, intercept(t, one, batchOf(`1`, `x`, ``, "\ufeff{}")), "|1", "|\ufeff{}")
	check(t, *dead)
	one, _ = newRejecting(t, "json", "onInvalid", "keep", "headers.a", "a")
	check(t, intercept(t, one, batchOf(`{"a":1,`)), `|{"a":1,`)
}

// checkRefused expects an error with want from an interceptor with these properties.
func checkRefused(t *testing.T, want, typ string, kv ...string) {
	t.Helper()
	if _, err := interceptor.Chain(settingsOf(typ, kv...), interceptor.Env{}); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s %q: got %v, want an error with %q", typ, kv, err, want)
	}
}

func TestJSONRefusesBadSettings(t *testing.T) {
	for _, path := range []string{"a..b", "a[", "a[-1]", "a['b", "a[0]b", "a.*", "a."} {
		checkRefused(t, "is not a field path", "json", "headers.h", path)
	}
	checkRefused(t, "needs time.field", "json", "time.format", "seconds")
	checkRefused(t, "unknown time zone", "json", "time.field", "t", "time.zone", "Mars")
	checkRefused(t, "or use seconds", "json", "time.field", "t", "time.format", "epoch")
	checkRefused(t, "same header", "json", "time.field", "t", "headers.timestamp", "u")
	checkRefused(t, "add headers.h", "json", "defaults.h", "x")
}

func FuzzJSONAgreesWithEncodingJSON(f *testing.F) {
	for _, seed := range []string{`{"a":{"b":"x\n\u00e9"}}`, `{"a":{"b":[1,2.0e+1,null]}}`, `{"a":01}`, `{"a":1.}`, `{"a":"\x"}`, "{\"a\":\"12345678\t\"}", `{"a":1,}`,
		`[1,]`, `{"a":tru}`, `{} {}`, `-`, `"\ud800\u0041"`, `"\u12g4"`, `{"a":{"b":1},"a":2}`, `"ééééé\"ééé"`, "1\x00", `1E`} {
		f.Add([]byte(seed))
	}
	one, _ := newRejecting(f, "json", "headers.h", "a.b", "accept", "any", "onInvalid", "drop")
	f.Fuzz(func(t *testing.T, body []byte) {
		if len(body) > 500 || bytes.HasPrefix(body, []byte("\ufeff")) {
			t.Skip("the depth limit and the byte order mark differ on purpose")
		}
		batch := bodies(string(body))
		if kept := len(intercept(t, one, batch)) == 1; kept != json.Valid(body) {
			t.Fatalf("%q: kept is %v", body, kept)
		}
		var top map[string]any
		if json.Unmarshal(body, &top) != nil || batch.Len() == 0 {
			return
		}
		a, _ := top["a"].(map[string]any)
		header, set := batch.Header(0, "h")
		var got any
		if _, isString := a["b"].(string); isString {
			got = string([]rune(string(header)))
		} else if set && json.Unmarshal(header, &got) != nil {
			return // a number beyond float64
		}
		if !reflect.DeepEqual(got, a["b"]) {
			t.Errorf("%q: got %#v, want %#v", body, got, a["b"])
		}
	})
}

// appLog is an event of a mobile app, as warehouse pipelines carry them.
func appLog(i int) []byte {
	return fmt.Appendf(nil, `{"common":{"ar":"370000","ba":"Honor","ch":"wandoujia","is_new":"1","md":"Honor 20s","mid":"mid_%d","os":"Android 11.0","uid":"%d","vc":"v2.1.134"},`+
		`"page":{"during_time":11863,"item":"3","item_type":"sku_id","last_page_id":"home","page_id":"good_detail"},"at":"2023-11-15T03:43:20+05:30","day":"2023-11-15 06:13:20","ts":%d}`, i, i%977, 1700000000+i)
}

var jsonWorkloads = map[string][]string{
	"check":   nil,
	"fields":  {"headers.uid", "common.uid", "headers.page", "page.page_id", "time.field", "ts"},
	"iso8601": {"time.field", "at"},
	"pattern": {"time.field", "day", "time.format", "yyyy-MM-dd HH:mm:ss", "time.output", "yyyyMMdd"},
}

// refill makes batch hold the events again, without allocating once it has grown.
func refill(batch *record.Slab, events [][]byte) *record.Slab {
	batch.Release()
	batch = record.NewSlab(1 << 20)
	for _, e := range events {
		batch.Append(e)
	}
	return batch
}

func thousand(event func(int) []byte) (events [][]byte) {
	for i := range 1000 {
		events = append(events, event(i))
	}
	return events
}

func TestJSONDoesNotAllocatePerEvent(t *testing.T) {
	events := thousand(appLog)
	for name, kv := range jsonWorkloads {
		one, _ := newRejecting(t, "json", append(kv, "onMissing", "drop")...)
		batch := record.NewSlab(0)
		allocs := testing.AllocsPerRun(3, func() {
			batch = refill(batch, events)
			if err := one.Intercept(batch); err != nil || batch.Len() != len(events) {
				t.Fatalf("%s: %d events are left, error %v", name, batch.Len(), err)
			}
		})
		if allocs > 100 { // the race detector empties pools
			t.Errorf("%s: %v allocations for %d events", name, allocs, len(events))
		}
	}
}

func benchmarkWorkloads(b *testing.B, typ string, events [][]byte, workloads map[string][]string) {
	for name, kv := range workloads {
		b.Run(name, func(b *testing.B) {
			one, _ := newRejecting(b, typ, kv...)
			batch := refill(record.NewSlab(0), events)
			b.ReportAllocs()
			b.SetBytes(int64(batch.BodyBytes()))
			for b.Loop() {
				batch = refill(batch, events)
				if err := one.Intercept(batch); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.N*len(events))/b.Elapsed().Seconds(), "events/s")
		})
	}
}

func BenchmarkJSON(b *testing.B) { benchmarkWorkloads(b, "json", thousand(appLog), jsonWorkloads) }
