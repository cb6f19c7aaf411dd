package interceptor_test

import (
	"cmp"
	"testing"
	"testing/synctest"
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

			// A skipped or repeated time takes the offset before the change.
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
		`date("2024-03-05 05:00:00")`:                         "1709632800000",
		`date("05.03.2024 05:00", "02.01.2006 15:04")`:        "1709632800000",
		`date("2024-03-05T10:00:00+00:00")`:                   "1709632800000",
		`date("Tue, 05 Mar 2024 05:00:00 EST")`:               "1709632800000",
		`date("2024-03-05 10", "2006-01-02 15", "UTC")`:       "1709632800000",
		`"2024-03-10 02:30:00" | date()`:                      "1710055800000",
		`date("2024-03-05 05:00:00").Hour()`:                  "5",
		`date("2024-03-05T10:00:00Z").Hour()`:                 "10",
		`now().Location().String()`:                           "America/New_York",
		`date(timezone("Asia/Tokyo"), "2024-03-05 19:00:00")`: "1709632800000",
	} {
		in, _ := newRejecting(t, "expr", "body", expression, "timeZone", "America/New_York")
		check(t, intercept(t, in, bodies("x")), "|"+want)
	}
}
