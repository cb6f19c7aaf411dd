// Package containerlog reads the log files of container runtimes, in the CRI format and in
// Docker's json-file format. Both write a long line as several entries.
package containerlog

import (
	"bytes"
	"encoding/json"
	"time"
)

// entry is a line of a log file.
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
