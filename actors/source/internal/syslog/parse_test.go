package syslog

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// vectorDay is when the golden data were taken.
var vectorDay = time.Date(2026, 11, 22, 12, 0, 0, 0, time.UTC)

func syslogParserOf(t testing.TB, multiport, compat bool, kv ...string) *syslogParser {
	t.Helper()
	texts := map[string]string{}
	for pair := range slices.Chunk(kv, 2) {
		texts[pair[0]] = pair[1]
	}
	s := topologies.SettingsOf(kinds.Source, "syslogtcp", texts).WithCompat(compat)
	o := newSyslogOptions(s, api.Env{Compat: compat}, multiport)
	if s.Err() != nil {
		t.Fatal(s.Err())
	}
	o.zone = time.UTC
	p := o.newParser(new(api.Counters))
	p.moment = vectorDay
	return p
}

// parsed runs line through p and writes "{k=v, …}" and the body of each record.
func parsed(p *syslogParser, line string) (headers, bodies []string) {
	b := syslogBatch{slab: record.NewSlab(0), at: none}
	b.first = b.write([]byte(smallNumbers)).start
	at := b.write([]byte(line))
	p.addLine(&b, at.start, at.end)
	for i := range b.slab.Len() {
		m := map[string]string{}
		for k, v := range b.slab.Headers(i) {
			m[k] = string(v)
		}
		var all []string
		for _, k := range slices.Sorted(maps.Keys(m)) {
			all = append(all, k+"="+m[k])
		}
		headers = append(headers, "{"+strings.Join(all, ", ")+"}")
		bodies = append(bodies, string(b.slab.Body(i)))
	}
	b.slab.Release()
	return headers, bodies
}

// repairs are the golden lines that sluice reads better unless Flume's defects
// are wanted, by what stands after their priority: what becomes of the headers.
var repairs = map[string]string{
	// A time without zone is local; Flume refuses it.
	"1 2012-04-13T11:11:11 host some msg": "{Facility=1, Priority=10, Severity=2, Version=1, host=host, timestamp=1334315471000}",
	"1 2012-04-13T11:11:11 - msg":         "{Facility=1, Priority=10, Severity=2, Version=1, timestamp=1334315471000}",
	// A date more than a month old is of this year; for Flume it is of 2001.
	"Oct 11 22:14:15 mymachine su: 'su root' failed": "{Facility=1, Priority=13, Severity=5, host=mymachine, timestamp=1791756855000}",
	"Oct  1 02:14:15 mymachine x":                    "{Facility=1, Priority=13, Severity=5, host=mymachine, timestamp=1790820855000}",
	"Oct 11 22:14:15 h m":                            "{Facility=154, Priority=1234, Severity=2, host=h, timestamp=1791756855000}",
	"Jan  1 00:00:00 h üml":                          "{Facility=0, Priority=0, Severity=0, host=h, timestamp=1767225600000}",
}

func TestMultiportReadsWhatFlumeReads(t *testing.T) {
	text, err := os.ReadFile("testdata/syslog-vectors.tsv")
	if err != nil {
		t.Fatal(err)
	}
	compared, repaired := 0, 0
	for _, row := range strings.Split(strings.TrimSuffix(string(text), "\n"), "\n") {
		columns := strings.Split(row, "\t")
		if columns[0] != "multiport" {
			continue
		}
		keep, line, want, body := columns[1], columns[2], columns[3], ""
		if len(columns) > 4 {
			body = columns[4]
		}
		if strings.HasPrefix(want, "EXC ") {
			want, body = "{flume.syslog.status=Invalid}", line
		}
		for _, compat := range []bool{true, false} {
			wanted := want
			_, rest, _ := strings.Cut(line, ">")
			if better, ok := repairs[rest]; ok && !compat {
				wanted = better
				repaired++
			}
			headers, bodies := parsed(syslogParserOf(t, true, compat, "keepFields", keep), line)
			if strings.Contains(line, "1 - host") { // the time is now
				i, j := strings.Index(wanted, "timestamp="), strings.Index(headers[0], "timestamp=")
				wanted, headers[0] = wanted[:i], headers[0][:j]
			}
			if len(headers) != 1 || headers[0] != wanted {
				t.Errorf("compat %v, keep %s, %q:\n got %s\nwant %s", compat, keep, line, headers, wanted)
			}
			if strings.HasPrefix(want, "{flume") && wanted != want {
				continue // Flume has no body to compare with
			}
			if bodies[0] != body {
				t.Errorf("compat %v, keep %s, %q: body %q, want %q", compat, keep, line, bodies[0], body)
			}
			compared++
		}
	}
	if compared != 144 || repaired != 24 {
		t.Errorf("compared %d and repaired %d", compared, repaired)
	}
}

// What leaks from one message into the next in Flume (the golden row
// syslog-stale-2) does not here: an invalid message has neither priority nor
// version.
func TestNothingLeaksFromOneMessageIntoTheNext(t *testing.T) {
	p := syslogParserOf(t, false, false)
	parsed(p, "<13>1 2012-04-13T11:11:11Z h m")
	if headers, _ := parsed(p, "no priority"); headers[0] != "{Facility=0, Severity=0, flume.syslog.status=Invalid}" {
		t.Errorf("got %s", headers[0])
	}
}

func TestSyslogReadsBothForms(t *testing.T) {
	for _, c := range []struct{ line, headers, body string }{
		{"<10>2012-04-13T11:11:11+08:00 ubuntu-11.cloudera.com some msg", "{Facility=1, Severity=2, host=ubuntu-11.cloudera.com, priority=10, timestamp=1334286671000}", "some msg"},
		{"<10>1 2012-04-13T11:11:11 host some msg", "{Facility=1, Severity=2, host=host, priority=10, timestamp=1334315471000, version=1}", "some msg"},
		{"<34>1 2003-10-11T22:14:15.003Z mymachine.example.com su - ID47 - x", "{Facility=4, Severity=2, host=mymachine.example.com, priority=34, timestamp=1065910455003, version=1}", "su - ID47 - x"},
		{"<165>1 2003-08-24T05:14:15.000003-07:00 192.0.2.1 myproc 8710 - - %% It's time", "{Facility=20, Severity=5, host=192.0.2.1, priority=165, timestamp=1061727255000, version=1}", "myproc 8710 - - %% It's time"},
		{"<13>1 2012-04-13T11:11:11.5Z h m", "{Facility=1, Severity=5, host=h, priority=13, timestamp=1334315471500, version=1}", "m"},
		{"<10>1 - host msg", "{Facility=1, Severity=2, host=host, priority=10, version=1}", "msg"},
		{"<10>1 2012-04-13T11:11:11 - msg", "{Facility=1, Severity=2, priority=10, timestamp=1334315471000, version=1}", "msg"},
		{"<13>Oct 11 22:14:15 mymachine su: 'su root' failed", "{Facility=1, Severity=5, host=mymachine, priority=13, timestamp=1791756855000}", "su: 'su root' failed"},
		{"<13>Oct  1 02:14:15 mymachine x\r", "{Facility=1, Severity=5, host=mymachine, priority=13, timestamp=1790820855000}", "x"},
		{"<13>Dec 31 23:59:59 h x", "{Facility=1, Severity=5, host=h, priority=13, timestamp=1767225599000}", "x"},
		{"<13>Xyz 31 23:59:59 h x", "{Facility=1, Severity=5, host=h, priority=13}", "x"},
		{"<10>Good good good data", "{Facility=1, Severity=2}", "<10>Good good good data"},
		{"<13>Oct 11 22:14:15 onlyhost", "{Facility=1, Severity=5}", "<13>Oct 11 22:14:15 onlyhost"},
		{"<13>", "{Facility=1, Severity=5}", "<13>"},
		{"<999>junk", "{Facility=124, Severity=7}", "<999>junk"},
		{"<1234>Oct 11 22:14:15 h m", "{Facility=0, Severity=0, flume.syslog.status=Invalid}", "<1234>Oct 11 22:14:15 h m"},
		{"<10F> bad", "{Facility=0, Severity=0, flume.syslog.status=Invalid}", "<10F> bad"},
		{"<>empty", "{Facility=0, Severity=0, flume.syslog.status=Invalid}", "<>empty"},
		{"no pri", "{Facility=0, Severity=0, flume.syslog.status=Invalid}", "no pri"},
		{"<13>9999-12-31T23:59:59Z h \x00\xff", "{Facility=1, Severity=5, host=h, priority=13, timestamp=253402300799000}", "\x00\xff"},
	} {
		headers, bodies := parsed(syslogParserOf(t, false, false), c.line)
		if fmt.Sprint(headers) != "["+c.headers+"]" || bodies[0] != c.body {
			t.Errorf("%q:\n got %s %q\nwant %s %q", c.line, headers, bodies, c.headers, c.body)
		}
	}
}

func TestWithFlumesDefectsAFractionForgetsTheZone(t *testing.T) {
	p := syslogParserOf(t, false, true)
	for line, want := range map[string]string{
		"<165>1 2003-08-24T05:14:15.000003-07:00 h m": "timestamp=1061702055003",
		"<13>1 2012-04-13T11:11:11.5Z h m":            "timestamp=1334315471005",
		"<13>1 2012-04-13T11:11:11-01:00 h m":         "timestamp=1334319071000",
	} {
		if headers, _ := parsed(p, line); !strings.Contains(headers[0], want) {
			t.Errorf("%s: got %s, want %s", line, headers[0], want)
		}
	}
}

func TestKeepFieldsPutsFieldsBackIntoTheBody(t *testing.T) {
	const line = "<10>1 2012-04-13T11:11:11Z host some msg"
	for keep, want := range map[string]string{
		"none": "some msg", "false": "some msg", "": "some msg", "all": line, "TRUE": line,
		"priority version": "<10>1 some msg", "timestamp": "2012-04-13T11:11:11Z some msg",
		"hostname,timestamp": "2012-04-13T11:11:11Z host some msg", "priority version timestamp hostname": line,
	} {
		if _, bodies := parsed(syslogParserOf(t, false, false, "keepFields", keep), line); bodies[0] != want {
			t.Errorf("%q: got %q, want %q", keep, bodies[0], want)
		}
	}
}

func TestAUsersOwnFormatIsTriedFirst(t *testing.T) {
	p := syslogParserOf(t, false, false, "format.regex", `<(\d+)>(\d?)\[(\S+ \S+)\] (\S+): (.*)`,
		"format.search", `/`, "format.replace", `-`, "format.dateFormat", "yyyy-MM-dd HH:mm:ss")
	headers, bodies := parsed(p, "<13>[2012/04/13 11:11:11] h: m")
	if want := "{Facility=1, Severity=5, host=h, priority=13, timestamp=1334315471000}"; headers[0] != want || bodies[0] != "m" {
		t.Errorf("got %s %q, want %s", headers[0], bodies[0], want)
	}
	if _, bodies = parsed(p, "<13>1 2012-04-13T11:11:11Z h other"); bodies[0] != "other" {
		t.Errorf("another form: got %q", bodies[0])
	}
}

func TestALongMessageComesInPieces(t *testing.T) {
	p := syslogParserOf(t, false, false, "eventSize", "20")
	headers, bodies := parsed(p, "<13>"+strings.Repeat("x", 16)+strings.Repeat("y", 25))
	want := "[{Facility=1, Severity=5, flume.syslog.status=Incomplete} {Facility=0, Severity=0, flume.syslog.status=Invalid} {Facility=0, Severity=0, flume.syslog.status=Invalid}]"
	if fmt.Sprint(headers) != want || len(bodies[0]) != 20 || len(bodies[2]) != 5 {
		t.Errorf("got %s %q\nwant %s", headers, bodies, want)
	}
}

// Any line becomes records that hold all of its bytes when all fields are kept.
func FuzzSyslog(f *testing.F) {
	for _, line := range []string{"<13>Oct 11 22:14:15 h m", "<165>1 2003-08-24T05:14:15.000003-07:00 192.0.2.1 p", "<", "<1", "<13>1 -", "13 <13>x", "<13>2012-04-13T11:11:11.", "<13>Oct "} {
		f.Add(line)
	}
	f.Fuzz(func(t *testing.T, line string) {
		for _, multiport := range []bool{false, true} {
			for _, compat := range []bool{false, true} {
				p := syslogParserOf(t, multiport, compat, "keepFields", "all", "eventSize", "40")
				_, bodies := parsed(p, line)
				if want := line; strings.Join(bodies, "") != want && strings.Join(bodies, "")+"\r" != want {
					t.Errorf("%q came out as %q", line, bodies)
				}
				parsed(syslogParserOf(t, multiport, compat, "keepFields", "priority timestamp hostname"), line)
			}
		}
	})
}

func BenchmarkSyslogParse(b *testing.B) {
	p := syslogParserOf(b, false, false)
	line := []byte("<134>1 2026-11-22T12:00:00.123Z web07 app 123 - - seq=000000007 user=42 status=200 path=/api/v1/orders/7 msg=")
	line = append(line, strings.Repeat("words ", 40)[:230-len(line)]...)
	b.ReportAllocs()
	b.SetBytes(int64(len(line)) * 500)
	for b.Loop() {
		batch := p.newBatch(160 << 10)
		for range 500 {
			at := batch.write(line)
			p.addLine(&batch, at.start, at.end)
		}
		batch.slab.Release()
	}
}
