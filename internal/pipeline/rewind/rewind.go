// Package rewind is what "sluice source rewind" asks of a kind of source, and what that answers.
//
// A rewind rewrites the positions of a stopped source, so a running source has no code for it.
// Each file or partition moves atomically and never forward: an interrupted rewind can be repeated.
package rewind

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Planner is a source that can be rewound. It is made with its checkpoints, and never run.
type Planner interface {
	// PlanRewind changes nothing.
	PlanRewind(context.Context, Request) (Plan, error)
}

// Plan is a rewind that has not happened yet.
type Plan struct {
	// Moves has each selected file or partition, also those that stay where they are.
	Moves []Move
	// Prepare, unless nil, changes what lies outside the store. It runs before Checkpoints are stored.
	Prepare func(context.Context) error
	// Checkpoints replace those of their streams in all channels.
	Checkpoints []Checkpoint
}

// Checkpoint is the new position of a stream, as the source would emit it.
type Checkpoint struct {
	Stream string
	Pos    uint64
	Data   []byte
	Gone   bool
}

// Move is the effect of a rewind on one file, partition, journal or table.
type Move struct {
	Name   string `json:"name"`
	From   string `json:"from"`
	To     string `json:"to"`
	Amount int64  `json:"amount"` // that is read again, or Unknown
	Unit   string `json:"unit"`   // in the plural
}

// Unknown is the Amount of a Move that cannot be counted.
const Unknown = -1

// Back returns where a stream continues whose channels are between lowest and highest, and
// whether that is a move. No channel goes forward, since it would miss events.
func Back(target, lowest, highest int64) (to int64, moved bool) {
	if target >= highest {
		return highest, false
	}
	return min(target, lowest), true
}

// Between is the Move between two numeric positions.
func Between(name string, from, to int64, unit string) Move {
	return Move{Name: name, From: strconv.FormatInt(from, 10), To: strconv.FormatInt(to, 10), Amount: from - to, Unit: unit}
}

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
