package interceptor_test

import (
	"cmp"
	"encoding/json"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/timecases"
)

func TestParseReadsTimesInTheStatedZone(t *testing.T) {
	// The clock of a bubble starts on 1 January 2000.
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct{ text, format, zone, want string }{
			{"2024-03-05 11:00:00,5", "", "Europe/Berlin", "2024-03-05T10:00:00.500Z"},
			{"2024-03-05T10:00:00.000000001Z", "", "Europe/Berlin", "2024-03-05T10:00:00.000000001Z"},
			{"2024/3/5 18:00", "", "+08:00", "2024-03-05T10:00:00Z"},
			{"20240305110000", "", "Europe/Berlin", "2024-03-05T10:00:00Z"},
			{"1709632800123", "", "Europe/Berlin", "2024-03-05T10:00:00.123Z"},
			{"Tue, 05 Mar 2024 10:00:00 GMT", "", "Europe/Berlin", "2024-03-05T10:00:00Z"},
			{"05-Mar-2024 05:00:00.25 -05:00", "", "", "2024-03-05T10:00:00.250Z"},
			{"March 5, 2024 12:00:00 AM", "", "", "2024-03-05T00:00:00Z"},
			{"2024-03-05 11:00:00 +0100 CET", "", "", "2024-03-05T10:00:00Z"},
			{"05.03.2024 11:00", "dd.MM.yyyy HH:mm", "Europe/Berlin", "2024-03-05T10:00:00Z"},
			{"05.03.2024 10:00Z", "dd.MM.yyyy HH:mm'Z'", "Europe/Berlin", "2024-03-05T10:00:00Z"},
			{"86400", "seconds", "", "1970-01-02T00:00:00Z"},

			// Without a previous line, a skipped or repeated time takes the offset before the change.
			{"2024-03-31 02:30", "", "Europe/Berlin", "2024-03-31T01:30:00Z"},
			{"2024-03-31 03:00", "", "Europe/Berlin", "2024-03-31T01:00:00Z"},
			{"2024-10-27 02:30", "", "Europe/Berlin", "2024-10-27T00:30:00Z"},
			{"2024-10-27 03:00", "", "Europe/Berlin", "2024-10-27T02:00:00Z"},
			{"2024-03-10 02:30", "", "America/New_York", "2024-03-10T07:30:00Z"},
			{"03.11.2024 01:30", "dd.MM.yyyy HH:mm", "America/New_York", "2024-11-03T05:30:00Z"},
			{"Sun Oct 27 02:30:00 CET 2024", "", "Europe/Berlin", "2024-10-27T01:30:00Z"},

			// A time without a year is at most a week ahead.
			{"Dec 31 23:59:59", "", "", "1999-12-31T23:59:59Z"},
			{"Jan  2 01:00:00", "", "Europe/Berlin", "2000-01-02T00:00:00Z"},
			{"Jan  9 00:00:00", "", "", "1999-01-09T00:00:00Z"},
			{"0229 10:00", "MMdd HH:mm", "", "1996-02-29T10:00:00Z"},

			// These are ambiguous or wrong, and stay text.
			{"01/02/2024 10:00:00", "", "", ""},
			{"Tue Mar 5 10:00:00 CST 2024", "", "", ""},
			{"Feb 30 10:00:00", "", "", ""},
			{"Mar 5 13:00:00 PM", "", "", ""},
			{"10:00:00", "", "", ""},
			{"86400", "", "", ""},
		} {
			settings := []string{"format", "regex", "pattern", "(?<time>.*)", "time.format", cmp.Or(c.format, "auto"), "timeZone", cmp.Or(c.zone, "UTC")}
			checkParsed(t, settings, c.text, `{"time":"`+cmp.Or(c.want, c.text)+`"}`)
		}
	})
}

func TestParseTakesTheEventsTimeFromTheNamedField(t *testing.T) {
	in, _ := newRejecting(t, "parse", "format", "grok", "pattern", "%{TIMESTAMP_ISO8601:sent} %{INT:[event][at]}", "time.field", "event.at", "time.format", "seconds")
	check(t, intercept(t, in, bodies("2024-03-05T10:00:00Z 60")), `timestamp=60000;|{"sent":"2024-03-05T10:00:00Z","event":{"at":"1970-01-01T00:01:00Z"}}`)
}

func TestExprReadsTimesInTheStatedZone(t *testing.T) {
	for expression, want := range map[string]string{
		`date("2024-03-05 05:00:00")`:                              "1709632800000",
		`date("05.03.2024 05:00", "02.01.2006 15:04")`:             "1709632800000",
		`date("2024-03-05T10:00:00+00:00")`:                        "1709632800000",
		`date("Tue, 05 Mar 2024 05:00:00 EST")`:                    "1709632800000",
		`date("2024-03-05 10", "2006-01-02 15", "UTC")`:            "1709632800000",
		`"2024-03-10 02:30:00" | date()`:                           "1710055800000",
		`date("2024-03-05 05:00:00").Hour()`:                       "5",
		`date("2024-03-05T10:00:00Z").Hour()`:                      "10",
		`date("2024-03-05T11:00:00+01:00").Hour()`:                 "11",
		`date("2024-03-05 11 CET", "2006-01-02 15 MST")`:           "1709632800000",
		`date("2024-03-05 13 GMT+3", "2006-01-02 15 MST")`:         "1709632800000",
		`date("2024-03-05 15:30 +0530", "2006-01-02 15:04 -0700")`: "1709632800000",
		`date("10:30:00").Minute()`:                                "30",
		`now().Location().String()`:                                "America/New_York",
		`date(timezone("Asia/Tokyo"), "2024-03-05 19:00:00")`:      "1709632800000",
	} {
		in, _ := newRejecting(t, "expr", "body", expression, "timeZone", "America/New_York")
		check(t, intercept(t, in, bodies("x")), "|"+want)
	}
}

// timeReaders returns the interceptors that set the header timestamp to the field ts.
func timeReaders(t *testing.T, format, zone string) map[string]interceptor.Interceptor {
	t.Helper()
	all := map[string]interceptor.Interceptor{}
	all["parse"], _ = newRejecting(t, "parse", "format", "json", "time.field", "ts", "time.format", cmp.Or(format, "auto"), "timeZone", zone)
	all["json"], _ = newRejecting(t, "json", "time.field", "ts", "time.format", cmp.Or(format, "auto"), "time.zone", zone)
	if format == "" {
		all["expr"], _ = newRejecting(t, "expr", "headers.timestamp", "date(json.ts)", "timeZone", zone, "onError", "keep")
	}
	return all
}

// timeRead returns the header timestamp that in gives a line of a file, or the zero time.
func timeRead(t *testing.T, in interceptor.Interceptor, file, value string) time.Time {
	t.Helper()
	batch := bodies(`{"ts":` + value + `}`)
	defer batch.Release()
	batch.SetOrigin(file)
	if err := in.Intercept(batch); err != nil || batch.Len() != 1 {
		t.Fatalf("%s: %d events are left: %v", value, batch.Len(), err)
	}
	header, _ := batch.Header(0, "timestamp")
	ms, err := strconv.ParseInt(string(header), 10, 64)
	if err != nil {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// The tests of the sinks give the same cases to timeField.
func TestAllInterceptorsReadTheSameInstants(t *testing.T) {
	for _, c := range timecases.All {
		want := c.Instant(t, time.Time{}).Truncate(time.Millisecond)
		for name, in := range timeReaders(t, c.Format, c.Zone) {
			if got := timeRead(t, in, "", c.JSON()); !got.Equal(want) {
				t.Errorf("%s: %v: got %v", name, c, got)
			}
		}
	}
}

func TestARepeatedHourFollowsThePreviousLineOfItsFile(t *testing.T) {
	for name, in := range timeReaders(t, "", "Europe/Berlin") {
		for i, line := range []struct{ file, clock, want string }{
			{"a", "01:59:00", "23:59:00"},
			{"a", "02:50:00", "00:50:00"},
			{"b", "02:10:00", "00:10:00"},
			{"a", "02:48:00", "00:48:00"}, // a slow request
			{"a", "02:59:59", "00:59:59"},
			{"a", "02:00:01", "01:00:01"},
			{"a", "02:59:58", "00:59:58"}, // a straggler
			{"a", "02:00:02", "01:00:02"},
			{"b", "02:40:00", "00:40:00"},
			{"a", "02:50:00", "01:50:00"},
			{"b", "02:20:00", "01:20:00"},
			{"a", "09:00:00", "08:00:00"},
			{"a", "02:30:00", "00:30:00"}, // another file of that name
		} {
			if got := timeRead(t, in, line.file, `"2024-10-27 `+line.clock+`"`).Format(time.TimeOnly); got != line.want {
				t.Errorf("%s: line %d, %s of file %s: got %s UTC, want %s", name, i, line.clock, line.file, got, line.want)
			}
		}
	}
}

func TestARepeatedHourFollowsTheClockIfLinesDoNotTell(t *testing.T) {
	for _, c := range []struct{ name, now, previous, clock, want string }{
		{"a restart in the first hour", "00:31", "", "02:30", "00:30"},
		{"a restart in the second hour", "01:31", "", "02:30", "01:30"},
		{"a restart with lines of the first hour left", "01:10", "", "02:50", "00:50"},
		{"a quiet log", "01:30", "02:10", "02:30", "01:30"},
		{"a backlog of the first hour", "01:30", "02:29", "02:30", "00:30"},
		{"a line that is far out of order", "00:51", "02:50", "02:10", "00:10"},
	} {
		synctest.Test(t, func(t *testing.T) {
			readers := timeReaders(t, "", "Europe/Berlin")
			for _, in := range readers {
				if c.previous != "" {
					timeRead(t, in, "", `"2024-10-27 `+c.previous+`"`)
				}
			}
			now, _ := time.Parse("2006-01-02 15:04", "2024-10-27 "+c.now)
			time.Sleep(time.Until(now))
			for name, in := range readers {
				if got := timeRead(t, in, "", `"2024-10-27 `+c.clock+`"`).Format("15:04"); got != c.want {
					t.Errorf("%s: %s: got %s UTC, want %s", name, c.name, got, c.want)
				}
			}
		})
	}
}

func TestFlumesPatternsReadAsJavaDoesOnlyForCompatibility(t *testing.T) {
	shanghai, err := eventtime.Zone("Asia/Shanghai")
	if err != nil {
		t.Fatal(err)
	}
	for compat, want := range map[bool]string{false: "2024-03-05T12:00:00Z", true: "2024-03-06T02:00:00Z"} {
		parse, err := eventtime.FlumePattern("yyyy-MM-dd HH z", eventtime.Joda, shanghai, compat)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := parse("2024-03-05 20 CST", nil); err != nil || got.UTC().Format(time.RFC3339) != want {
			t.Errorf("compat %t: got %v, %v, want %s", compat, got, err, want)
		}
	}
}

// zoneinfoScript prints, for each zone, times with the zone's abbreviations: one for each month,
// and every half hour of the days on which the offset changes.
const zoneinfoScript = `
import datetime as d, json, zoneinfo
out = {}
for name in sorted(zoneinfo.available_timezones()):
    zone, rows = zoneinfo.ZoneInfo(name), []
    for day in range(0, 366):
        start = 1672531200 + day * 86400
        changes = d.datetime.fromtimestamp(start, zone).utcoffset() != d.datetime.fromtimestamp(start + 86400, zone).utcoffset()
        for at in range(start - 7200, start + 93600, 1800) if changes else [start] if day % 30 == 0 else []:
            t = d.datetime.fromtimestamp(at, zone)
            rows.append({"Clock": t.strftime("%Y/%m/%d %H:%M:%S"), "Name": t.tzname(), "At": at})
    out[name] = rows
print(json.dumps(out))
`

type zoneRow struct {
	Clock, Name string
	At          int64
}

func TestZonesAndTheirNamesAgreeWithPython(t *testing.T) {
	tier.Long(t)
	out, err := exec.Command("python3", "-c", zoneinfoScript).Output()
	var zones map[string][]zoneRow
	if err != nil || json.Unmarshal(out, &zones) != nil || len(zones) == 0 {
		t.Skipf("skipped: needs python3 with a zone database: %v", err)
	}
	for name, rows := range zones {
		zone, err := time.LoadLocation(name)
		// Python may have another release of the database.
		differs := func(row zoneRow) bool {
			return time.Unix(row.At, 0).In(zone).Format("2006/01/02 15:04:05") != row.Clock
		}
		if err != nil || !strings.Contains(name, "/") || slices.ContainsFunc(rows, differs) {
			continue
		}
		pattern, _ := eventtime.NewReader("yyyy/MM/dd HH:mm:ss z", zone)
		var inOrder eventtime.Context
		batch := bodies("")
		for _, row := range rows {
			check := func(how string, got time.Time, err error) {
				if err != nil || got.Unix() != row.At {
					t.Fatalf("%s %s in %s, %s: got %v, %v, want %v", row.Clock, row.Name, name, how, got.UTC(), err, time.Unix(row.At, 0).UTC())
				}
			}
			named := row.Clock + " " + row.Name
			got, err := eventtime.Auto(zone).Read(named, nil)
			check("without a format", got, err)
			got, err = pattern.Read(named, nil)
			check("with a format", got, err)
			// A name of another place is right or refused.
			if got, err = eventtime.Auto(time.UTC).Read(named, nil); err == nil {
				check("from UTC", got, err)
			}
			// Half an hour after 01:30 in Lord Howe it is 01:30 again, which looks like the same time.
			if name != "Australia/Lord_Howe" && name != "Australia/LHI" {
				inOrder.Begin(batch, 0)
				got, err = eventtime.Auto(zone).Read(row.Clock, &inOrder)
				check("in order, without its name", got, err)
			}
		}
		batch.Release()
	}
}
