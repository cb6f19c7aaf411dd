// Package multiline joins lines into events, such as a log message and its stack trace.
// The result depends only on the lines from an event's start, so a source that resumes
// there makes the same events.
package multiline

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/actors/source/internal/batching"
	"github.com/sluicehq/sluice/actors/source/internal/csvtext"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Joiner collects the lines of one event at a time. For each line, in UTF-8 and without
// its newline, call EndsBefore and then Add; when either is true, Take the event. A
// Joiner belongs to one goroutine.
type Joiner struct {
	presets   presets // if there are none, the pattern decides
	pattern   interceptor.Matcher
	matched   bool   // lines that match are joined, or else those that do not
	previous  bool   // to the line before them, or else to the one after
	delimiter string // if it is set, the lines of a quoted CSV value are joined
	maxLines  int
	maxBytes  int

	body  []byte
	lines int
	trace trace // where body ends, with presets
}

// New reads the multiline properties, and is nil unless they are switched on. Errors are
// recorded in settings.
func New(settings topologies.Settings) *Joiner {
	hasPreset := len(settings.List(kinds.MultilinePreset)) > 0
	if !settings.Bool("multiline") && (!hasPreset || settings.Has("multiline")) {
		return nil
	}
	j := &Joiner{
		matched:  settings.Bool("multilineMatched"),
		maxLines: settings.Int("multilineMaxLines"),
		maxBytes: min(settings.Int("multilineMaxBytes"), batching.LineMax),
	}
	if hasPreset {
		j.presets = readPresets(settings)
		return j
	}
	if settings.Has("multilinePatternMatched") && !settings.Has("multilineMatched") {
		j.matched = settings.Bool("multilinePatternMatched")
	}
	belong := strings.ToLower(settings.String("multilinePatternBelong"))
	if j.previous = belong == "previous"; !j.previous && belong != "next" {
		settings.Fail("multilinePatternBelong", fmt.Sprintf("%q is neither previous nor next", belong))
	}
	var err error
	if pattern := settings.String("multilinePattern"); pattern == "" {
		settings.Fail("multilinePattern", "is missing: set a regular expression for the lines to join, or multiline.preset")
	} else if j.pattern, err = interceptor.CompileJava(pattern); err != nil {
		settings.Fail("multilinePattern", err.Error())
	}
	return j
}

// ForStream is New for a source without files. Unless those properties are switched on, it joins
// the lines of quoted values for an interceptor that parses CSV.
func ForStream(settings topologies.Settings) *Joiner {
	j, csv := New(settings), csvtext.OfSource(settings)
	if j != nil || csv == nil {
		return j
	}
	return &Joiner{
		delimiter: csv.Delimiter,
		maxLines:  settings.Int("multilineMaxLines"),
		maxBytes:  min(settings.Int("multilineMaxBytes"), batching.LineMax),
	}
}

// Timeout is how long an event waits for its next line; 0 is no limit.
func Timeout(settings topologies.Settings) time.Duration {
	return time.Duration(settings.Int("multilineEventTimeoutSeconds")) * time.Second
}

// EndsBefore reports whether the pending event is complete without line.
func (j *Joiner) EndsBefore(line []byte) bool {
	switch {
	case !j.Pending():
		return false
	case len(j.body)+1+len(line) > j.maxBytes:
		return true
	case j.delimiter != "":
		return csvtext.ScanLine(line, j.delimiter, true) == csvtext.Broken
	case j.presets != 0:
		_, continues := j.presets.step(j.trace, j.body, line)
		return !continues
	}
	return j.previous && !j.joins(line)
}

// Add appends line to the pending event and reports whether that completes it.
func (j *Joiner) Add(line []byte) bool {
	if j.presets != 0 {
		j.trace, _ = j.presets.step(j.trace, j.body, line)
	}
	if j.Pending() {
		j.body = append(j.body, '\n')
	}
	j.body = append(j.body, line...)
	j.lines++
	switch {
	case j.lines >= j.maxLines, len(j.body) >= j.maxBytes:
		return true
	case j.delimiter != "":
		return csvtext.ScanLine(line, j.delimiter, j.lines > 1) != csvtext.Open
	case j.presets != 0:
		return j.lines == 1 && isJSONObject(line) // another line would make it invalid
	}
	return !j.previous && !j.joins(line)
}

// joins reports whether line belongs to its neighbour. One that takes too long to match
// does not.
func (j *Joiner) joins(line []byte) bool {
	found, err := j.pattern.Match(line)
	return err == nil && found == j.matched
}

// Resume makes body, an incomplete event from Take, the pending one.
func (j *Joiner) Resume(body []byte) {
	j.Take()
	for line := range bytes.SplitSeq(body, []byte("\n")) {
		j.Add(line)
	}
}

// Clone returns a Joiner with the same settings and no pending event. It belongs to the same goroutine.
func (j *Joiner) Clone() *Joiner {
	clone := *j
	clone.body = nil
	clone.Take()
	return &clone
}

// Pending reports whether there is an event to take.
func (j *Joiner) Pending() bool { return j.lines > 0 }

// Take returns the pending event, which is valid until the next Add, and starts another.
func (j *Joiner) Take() []byte {
	body := j.body
	j.body, j.lines, j.trace = body[:0], 0, trace{}
	if cap(body) > batching.BlockMax {
		j.body = nil // one huge event does not stay
	}
	return body
}
