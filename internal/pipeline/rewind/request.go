package rewind

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Request is where to rewind to. At most one of Time and Value is set; with neither it is the start.
type Request struct {
	Time time.Time
	// Value is a position in the source's own terms: an offset, or a value of a column.
	Value string
	// Only are patterns for Matches. Without any, everything is selected.
	Only []string
	// DryRun has the plan shown and not applied.
	DryRun bool
}

// ParseRequest reads the values of --to and --only.
func ParseRequest(to string, only []string, now time.Time) (Request, error) {
	r := Request{Only: only}
	var err error
	switch text, isTime := strings.CutPrefix(to, "@"); {
	case to == "":
		err = errors.New("--to is missing: want start, @TIME or a position")
	case to == "end", to == "latest": // MySQL would take either for 0
		err = fmt.Errorf("--to %s: a rewind skips nothing; want start, @TIME or an earlier position", to)
	case isTime:
		r.Time, err = parseTime(text, now)
	case to != "start":
		r.Value = to
	}
	return r, err
}

func parseTime(text string, now time.Time) (time.Time, error) {
	// Fewer digits are seconds or a date, and as milliseconds would mean everything.
	const msDigits = 13
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms > 0 && len(text) == msDigits {
		return time.UnixMilli(ms), nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago < 0 {
		return now.Add(ago), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", time.DateTime, time.DateOnly} {
		if at, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return at, nil
		}
	}
	return time.Time{}, fmt.Errorf("--to %q: want a time such as @2026-11-22T10:00:00Z, @2026-11-22 or @-2h, or milliseconds since the epoch", "@"+text)
}

// Offset is Value as a number, or 0 without one.
func (r Request) Offset() (int64, error) {
	if r.Value == "" {
		return 0, nil
	}
	n, err := strconv.ParseUint(r.Value, 10, 63)
	if err != nil {
		return 0, fmt.Errorf("--to %q: want start, @TIME or a number from 0", r.Value)
	}
	return int64(n), nil
}

// WholeFiles fails if the request names a place inside a file.
func (r Request) WholeFiles() error {
	if r.Value != "" && r.Value != "0" {
		return errors.New("a spooled file is read again as a whole; use --to start or --to @TIME, and choose files with --only")
	}
	return nil
}

// Selects reports whether the request concerns a file or partition.
func (r Request) Selects(name string) bool {
	return len(r.Only) == 0 || slices.ContainsFunc(r.Only, func(pattern string) bool { return Matches(pattern, name) })
}

// Matches reports whether a shell pattern names the last elements of a path, or the topic of
// TOPIC/PARTITION. A name always matches itself, whatever characters it has.
func Matches(pattern, name string) bool {
	pattern = strings.TrimPrefix(pattern, "./")
	if pattern == path.Dir(name) {
		return true
	}
	for more := true; more; _, name, more = strings.Cut(name, "/") {
		if matched, _ := path.Match(pattern, name); matched || pattern == name {
			return true
		}
	}
	return false
}
