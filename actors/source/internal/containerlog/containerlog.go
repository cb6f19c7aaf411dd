// Package containerlog reads the log files of container runtimes, in the CRI format and in
// Docker's json-file format. Both write a long line as several entries.
package containerlog

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
)

// entry is a line of a log file, or several that were joined.
type entry struct {
	text    []byte
	stream  string // "" if the line is in neither format
	time    time.Time
	partial bool // the next entry of the stream continues it
}

func parse(line []byte) entry {
	format := parseCRI
	if bytes.HasPrefix(line, []byte("{")) {
		format = parseDocker
	}
	if e := format(line); e.stream != "" {
		return e
	}
	return entry{text: line}
}

// parseCRI reads "TIME STREAM TAGS TEXT".
func parseCRI(line []byte) (e entry) {
	stamp, line, _ := bytes.Cut(line, []byte(" "))
	stream, line, _ := bytes.Cut(line, []byte(" "))
	tags, text, _ := bytes.Cut(line, []byte(" "))
	tag, _, _ := bytes.Cut(tags, []byte(":"))
	e.text, e.partial = text, string(tag) == "P"
	switch {
	case !e.partial && string(tag) != "F", e.time.UnmarshalText(stamp) != nil:
	case string(stream) == "stdout":
		e.stream = "stdout"
	case string(stream) == "stderr":
		e.stream = "stderr"
	}
	return e
}

func parseDocker(line []byte) entry {
	var fields struct {
		Log    *string
		Stream string
		Time   time.Time
	}
	if json.Unmarshal(line, &fields) != nil || fields.Log == nil || fields.Time.IsZero() || fields.Stream != "stdout" && fields.Stream != "stderr" {
		return entry{}
	}
	text, whole := bytes.CutSuffix([]byte(*fields.Log), []byte("\n"))
	return entry{text, fields.Stream, fields.Time, !whole}
}

// Joiner is used like a multiline.Joiner. The entries of stdout and stderr may alternate
// inside a split line, so it collects a group of events, which ends where no line is split.
// Only there can a source resume.
type Joiner struct {
	MaxEvents int // of a group
	MaxBytes  int // of its lines

	lines  []byte
	events []entry
	header []byte
}

// continued is the index of the event that e continues, or -1.
func (j *Joiner) continued(e entry) int {
	return slices.IndexFunc(j.events, func(first entry) bool { return first.partial && first.stream == e.stream })
}

// EndsBefore reports whether the pending group has no room for line.
func (j *Joiner) EndsBefore(line []byte) bool {
	return j.Pending() && (len(j.lines)+len(line) > j.MaxBytes || j.Len() >= j.MaxEvents && j.continued(parse(line)) < 0)
}

// Add appends line to the pending group and reports whether that completes it. The line
// must not change until the group is taken.
func (j *Joiner) Add(line []byte) bool {
	j.lines = append(append(j.lines, line...), '\n')
	e := parse(line)
	if i := j.continued(e); i >= 0 {
		j.events[i].text, j.events[i].partial = append(j.events[i].text, e.text...), e.partial
	} else {
		e.text = slices.Clip(e.text)
		j.events = append(j.events, e)
	}
	return !slices.ContainsFunc(j.events, func(e entry) bool { return e.partial })
}

// Resume adds the lines of an incomplete group from Take.
func (j *Joiner) Resume(lines []byte) {
	for line := range bytes.Lines(lines) {
		j.Add(bytes.TrimSuffix(line, []byte("\n")))
	}
}

// Pending reports whether there is a group to take.
func (j *Joiner) Pending() bool { return j.Len() > 0 }

// Len is the number of events in the pending group.
func (j *Joiner) Len() int { return len(j.events) }

// Take returns the lines of the pending group, which are valid until the next Add, and starts another.
func (j *Joiner) Take() []byte {
	lines := j.lines
	clear(j.events)
	j.lines, j.events = lines[:0], j.events[:0]
	return lines
}

// TakeInto appends the events of the pending group to batch, and starts another. It counts
// the lines in neither format, which pass as they are.
func (j *Joiner) TakeInto(batch *record.Slab) (malformed int64) {
	for _, e := range j.events {
		if !e.partial {
			e.text = bytes.TrimSuffix(e.text, []byte("\r"))
		}
		if batch.Append(e.text); e.stream == "" {
			malformed++
			continue
		}
		j.header = append(j.header[:0], e.stream...)
		batch.SetHeader(batch.Len()-1, "stream", j.header)
		j.header = strconv.AppendInt(j.header[:0], e.time.UnixMilli(), 10)
		batch.SetHeader(batch.Len()-1, "timestamp", j.header)
	}
	j.Take()
	return malformed
}

// kubeletPath matches a log in /var/log/pods, also a rotated one, and its link in /var/log/containers.
var kubeletPath = regexp.MustCompile(`/(?P<namespace>[^/_]+)_(?P<pod>[^/_]+)_[^/_]+/(?P<container>[^/]+)/\d+\.log[^/]*$|` +
	`/(?P<pod>[^/_]+)_(?P<namespace>[^/_]+)_(?P<container>[^/_]+)-[0-9a-f]{64}\.log$`)

// SetOrigin sets the headers namespace, pod and container, if the kubelet has named path.
func SetOrigin(batch *record.Slab, path string) {
	for i, value := range kubeletPath.FindStringSubmatch(path) {
		if i > 0 && value != "" {
			batch.SetCommon(kubeletPath.SubexpNames()[i], []byte(value))
		}
	}
}
