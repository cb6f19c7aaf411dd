package eventtime

import (
	"strconv"
	"strings"
	"time"
)

// Writer writes times in one format.
type Writer struct {
	unit    time.Duration
	pattern *DateFormat // without it or unit, the format is ISO 8601
	zone    *time.Location
}

// NewWriter takes the formats of NewReader. auto writes milliseconds.
func NewWriter(format string, zone *time.Location) (Writer, error) {
	switch word := strings.ToLower(format); {
	case word == "auto":
		return Writer{unit: time.Millisecond}, nil
	case word == "iso8601" || units[word] != 0:
		return Writer{unit: units[word], zone: zone}, nil
	}
	f, err := newStrictFormat(format, SimpleDate, zone)
	if err != nil {
		return Writer{}, withFormats(err)
	}
	if f.endsWithZ() && zone == time.Local {
		f.zone = time.UTC
	}
	return Writer{pattern: f}, nil
}

// Append writes t to dst. It is false for a time that does not fit into 64 bits of nanoseconds.
func (w Writer) Append(dst []byte, t time.Time) ([]byte, bool) {
	switch {
	case w.pattern != nil:
		return w.pattern.Append(dst, t), true
	case w.unit == time.Second:
		return strconv.AppendInt(dst, t.Unix(), 10), true
	case w.unit == time.Millisecond:
		return strconv.AppendInt(dst, t.UnixMilli(), 10), true
	case w.unit == time.Microsecond:
		return strconv.AppendInt(dst, t.UnixMicro(), 10), true
	case w.unit == time.Nanosecond:
		return strconv.AppendInt(dst, t.UnixNano(), 10), time.Unix(0, t.UnixNano()).Equal(t)
	}
	return t.In(w.zone).AppendFormat(dst, "2006-01-02T15:04:05.000Z07:00"), true
}
