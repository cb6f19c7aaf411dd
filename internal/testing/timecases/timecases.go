// Package timecases has the times that the tests give to everything which reads one from an event.
package timecases

import (
	"encoding/json"
	"testing"
	"time"
)

// Case is a text and the instant that it means.
type Case struct {
	Text   string
	Format string // "" is auto
	Zone   string
	Want   string // RFC 3339; "" for no time
}

const (
	ten      = "2024-03-05T10:00:00Z"
	withName = "MM/dd/yy HH:mm:ss z"
)

// All are the cases. A Text with quotes is a number in a JSON string.
var All = []Case{
	{"1709632800", "", "Asia/Tokyo", ten},
	{`"1709632800"`, "", "UTC", ten},
	{"1709632800.123", "", "UTC", "2024-03-05T10:00:00.123Z"},
	{"1.709632800123E9", "", "UTC", "2024-03-05T10:00:00.123Z"},
	{"1709632800123", "", "UTC", "2024-03-05T10:00:00.123Z"},
	{`"1709632800123"`, "", "UTC", "2024-03-05T10:00:00.123Z"},
	{"1709632800123456", "", "UTC", "2024-03-05T10:00:00.123456Z"},
	{"1709632800123456789", "", "UTC", "2024-03-05T10:00:00.123456789Z"},
	{"946684800000", "", "UTC", "2000-01-01T00:00:00Z"},
	{"-315619200000", "", "UTC", "1960-01-01T00:00:00Z"},
	{"1709632800123", "millis", "UTC", "2024-03-05T10:00:00.123Z"},
	{"86400", "seconds", "UTC", "1970-01-02T00:00:00Z"},
	{"0", "", "UTC", "1970-01-01T00:00:00Z"},
	{"99999999999", "", "UTC", ""},

	{"2024-03-05T15:30:00+05:30", "", "UTC", ten},
	{"2024-03-05 11:00:00", "", "Europe/Berlin", ten},
	{"20240305110000", "", "Europe/Berlin", ten},
	{"2024-03-05", "", "UTC", "2024-03-05T00:00:00Z"},
	{"2024/03/05", "", "Asia/Tokyo", "2024-03-04T15:00:00Z"},
	{"05/Mar/2024:11:00:00 +0100", "", "UTC", ten},
	{"Tue, 05 Mar 2024 10:00:00 GMT", "", "Asia/Tokyo", ten},
	{"Tuesday, 05-Mar-24 10:00:00 UTC", "", "Asia/Tokyo", ten},
	{"Tue Mar 05 2024 11:00:00 GMT+0100 (Central European Standard Time)", "", "UTC", ten},
	{"2024-03-05T11:00+01:00[Europe/Berlin]", "", "UTC", ten},
	{"2024-03-05 11:00:00 Europe/Berlin", "", "UTC", ten},
	{"2024-03-31 02:30:00", "", "Europe/Berlin", "2024-03-31T01:30:00Z"},
	{"2024-10-27 02:30:00", "", "Europe/Berlin", "2024-10-27T00:30:00Z"},
	{"2024-11-03 01:30:00", "", "America/New_York", "2024-11-03T05:30:00Z"},
	{"01/02/2024 10:00:00", "", "UTC", ""},
	{"soon", "", "UTC", ""},

	{"Tue Mar 05 18:00:00 CST 2024", "", "Asia/Shanghai", ten},
	{"2024-03-05 04:00:00 CST", "", "America/Chicago", ten},
	{"2024-03-05 18:00:00 CST", "", "+08:00", ten},
	{"2024-03-05 18:00:00 SGT", "", "Asia/Singapore", ten},
	{"2024-03-05 10:00:00 GMT", "", "Europe/London", ten},
	{"2024-03-05 11:00:00 BST", "", "Europe/London", ten},
	{"2024-03-05 12:00:00 IST", "", "Asia/Jerusalem", ten},
	{"2024-03-05 11:00:00 CET", "", "UTC", ten},
	{"2024-10-27 02:30:00 CET", "", "Europe/Berlin", "2024-10-27T01:30:00Z"},
	{"2012-03-05 14:00:00 MSK", "", "UTC", "2012-03-05T10:00:00Z"},
	{"2024-03-05 10:00:00 CST", "", "America/New_York", ""},
	{"2024-03-05 10:00:00 IST", "", "Europe/Berlin", ""},
	{"2024-03-05 10:00:00 XYZ", "", "UTC", ""},
	{"03/05/24 18:00:00 CST", withName, "Asia/Shanghai", ten},
	{"03/05/24 15:30:00 IST", withName, "Asia/Kolkata", ten},
	{"03/05/24 18:00:00 GMT+08:00", withName, "UTC", ten},
	{"07/05/24 20:00:00 IST", withName, "Europe/Dublin", "2024-07-05T19:00:00Z"},
	{"07/05/24 20:00:00 CET", withName, "Europe/Berlin", "2024-07-05T19:00:00Z"},
	{"07/05/24 20:00:00 CEST", withName, "UTC", "2024-07-05T18:00:00Z"},
	{"10/27/24 02:30:00 CEST", withName, "Europe/Berlin", "2024-10-27T00:30:00Z"},
	{"10/27/24 02:30:00 CET", withName, "Europe/Berlin", "2024-10-27T01:30:00Z"},
	{"03/05/24 10:00:00 CST", withName, "UTC", ""},
	{"03/05/24 10:00:00 BST", withName, "UTC", ""},
	{"05.03.2024 18:00 CST", "dd.MM.yyyy HH:mm", "Asia/Shanghai", ten},
	{"05.03.2024 10:00Z", "dd.MM.yyyy HH:mm'Z'", "Europe/Berlin", ten},
	{"27.10.2024 02:30", "dd.MM.yyyy HH:mm", "Europe/Berlin", "2024-10-27T00:30:00Z"},
}

// JSON is c.Text as a number if it is one, and else as a string.
func (c Case) JSON() string {
	if json.Valid([]byte(c.Text)) {
		return c.Text
	}
	return `"` + c.Text + `"`
}

// Location is c.Zone.
func (c Case) Location(t testing.TB) *time.Location {
	t.Helper()
	if offset, err := time.Parse("-07:00", c.Zone); err == nil {
		_, seconds := offset.Zone()
		return time.FixedZone(c.Zone, seconds)
	}
	zone, err := time.LoadLocation(c.Zone)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// Instant is c.Want, or otherwise if that is no time.
func (c Case) Instant(t testing.TB, otherwise time.Time) time.Time {
	t.Helper()
	if c.Want == "" {
		return otherwise
	}
	want, err := time.Parse(time.RFC3339, c.Want)
	if err != nil {
		t.Fatal(err)
	}
	return want
}
