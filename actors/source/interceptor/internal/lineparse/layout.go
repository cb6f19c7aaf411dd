package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

// field is one value that a format finds in a line.
type field struct {
	name string // dotted
	typ  valueType
	// verbatim keeps "-", which otherwise stands for no value.
	verbatim bool
	// declared says that the settings state typ.
	declared bool
	// clock is set if the text is first tried as a time.
	clock       *eventtime.Reader
	isEventTime bool

	// text is the value in the current line, or nil.
	text []byte
}

func (f *field) present() bool {
	return f.text != nil && (f.verbatim || len(f.text) != 1 || f.text[0] != '-')
}

// layout is the object that a format with known fields writes.
type layout struct {
	fields []*field
	root   member
}

// member is a nested object, or the fields that have one name.
type member struct {
	name     string
	key      []byte // quoted, with its colon
	fields   []*field
	children []*member
}

func newLayout(fields []*field) (*layout, error) {
	if len(fields) > fieldsMax {
		return nil, fmt.Errorf("there are more than %d fields; capture fewer", fieldsMax)
	}
	l := &layout{fields: fields}
	names := map[string]bool{}
	for _, f := range fields {
		names[f.name] = true
	}
	for _, f := range fields {
		if f.name == "" {
			return nil, errors.New("a field has no name; give it one")
		}
		path := strings.Split(f.name, ".")
		if len(path) > depthMax {
			return nil, fmt.Errorf("the name %q has more than %d parts; shorten it", f.name, depthMax)
		}
		if slices.Contains(path, "") {
			path = []string{f.name}
		}
		at := &l.root
		for i, part := range path {
			// Beside a field a, a.b cannot be nested. It keeps its dot.
			if names[strings.Join(path[:i+1], ".")] {
				at = at.child(strings.Join(path[i:], "."))
				break
			}
			at = at.child(part)
		}
		at.fields = append(at.fields, f)
	}
	return l, nil
}

func (m *member) child(name string) *member {
	for _, c := range m.children {
		if c.name == name {
			return c
		}
	}
	c := &member{name: name, key: append(appendString(nil, []byte(name)), ':')}
	m.children = append(m.children, c)
	return c
}

// write writes the fields' current texts.
func (l *layout) write(w *writer) {
	if !l.root.writeObject(w) {
		w.buf = append(w.buf, "{}"...)
	}
}

// writeObject writes nothing, and returns false, if no member has a value.
func (m *member) writeObject(w *writer) bool {
	start := len(w.buf)
	for _, c := range m.children {
		before := len(w.buf)
		w.buf = append(append(w.buf, ','), c.key...)
		if !c.write(w) {
			w.buf = w.buf[:before]
		}
	}
	if len(w.buf) == start {
		return false
	}
	w.buf[start] = '{'
	w.buf = append(w.buf, '}')
	return true
}

// write writes m's value. Different texts under one name become an array.
func (m *member) write(w *writer) bool {
	if m.fields == nil {
		return m.writeObject(w)
	}
	var first *field
	several := false
	for _, f := range m.fields {
		switch {
		case !f.present():
		case first == nil:
			first = f
		case !bytes.Equal(f.text, first.text):
			several = true
		}
	}
	if !several {
		if first != nil {
			w.value(first, first.text)
		}
		return first != nil
	}
	start := len(w.buf)
	for _, f := range m.fields {
		if f.present() {
			w.buf = append(w.buf, ',')
			w.value(f, f.text)
		}
	}
	w.buf[start] = '['
	w.buf = append(w.buf, ']')
	return true
}

// preset is a log with a fixed layout.
type preset struct {
	pattern string // grok
	// rest names the text after the match. It saves matching a long stack trace.
	rest    string
	example string
}

var nginxError = preset{
	pattern: `(?s)(?<time>\d{4}/\d\d/\d\d [\d:]{8}) \[(?<level>[a-z]+)\] (?<pid>\d+)#(?<tid>\d+): (?:\*(?<connection>\d+) )?(?<message>.*?)` +
		`(?:, client: (?<remote_addr>[^ ,]+), server: (?<server_name>[^ ,]*)(?:, request: "(?<request>.*?)")?(?:, subrequest: "(?<subrequest>.*?)")?` +
		`(?:, upstream: "(?<upstream>.*?)")?(?:, host: "(?<host>.*?)")?(?:, referrer: "(?<http_referer>.*)")?)? *\z`,
	example: "2024/03/05 10:00:00 [error] 7#7:",
}

// apacheError has the layouts of 2.2 and 2.4. Only 2.4 names the module, and writes the client's port.
var apacheError = preset{
	pattern: `\[(?<time>\w{3} \w{3} [ \d]\d [\d:.]+ \d{4})\] \[(?:` +
		`(?<level>\w+)\](?: \[client (?<remote_addr>[^\] ]+)\])?|` +
		`(?<module>[\w-]*):(?<level>\w+)\](?: \[pid (?<pid>\d+)(?::tid (?<tid>\d+))?\])?` +
		`(?: (?<source>[\w.]+\(\d+\)):)?(?: (?<os_error>\((?:OS |EAI )?-?\d+\)[^:\[\n]*):)?` +
		`(?: \[(?:client|remote) (?:(?<remote_addr>[^\] ]+):(?<remote_port>\d+)|(?<remote_addr>[^\] ]+))\])?(?: (?<code>AH\d{5}):)?)(?: |\z)`,
	rest:    "message",
	example: "[Tue Mar 05 10:00:00.123456 2024] [core:error]",
}

// springBoot has the layouts of Spring Boot 1 to 3, with the ids that Sleuth or Micrometer Tracing add.
// A thread's name may have brackets, but not one followed by a space.
var springBoot = preset{
	pattern: `(?<time>\d{4}-\d\d-\d\d[T ][\d:.,]+(?:Z|[+-][\d:]+)?) +(?<level>[A-Z]+) +` +
		`(?:\[(?<application>[^,\]]*),(?<trace_id>\w*),(?<span_id>\w*)(?:,\w*)?\] +)?(?:(?<pid>\d+) +|- +)?--- ` +
		`(?:\[(?<application>[^\]\n]*)\] (?:\[(?<group>[^\]\n]*)\] )??)??\[ *(?<thread>(?:[^\]\n]|\]+[^ \]\n])*\]*)\] ` +
		`(?:\[(?:(?<trace_id>\w{16,32}) *-(?<span_id>\w{16})| {17,})\] )?(?<logger>\S+) +: ?`,
	rest:    "message",
	example: "2024-03-05T10:00:00.123Z  INFO 1 --- [main] com.example.App :",
}

func presetOf(p preset) func(*config) format {
	return func(c *config) format {
		x := newExpander(c, true)
		pattern, err := x.expand("format", p.pattern, false)
		e := &expression{captures: x.captures, rest: field{name: p.rest}, mismatch: fmt.Errorf("the line does not begin like '%s'", p.example)}
		if err == nil {
			err = e.compile(c, `\A(?:`+pattern+`)`)
		}
		if err != nil {
			return c.refusePattern("format", err)
		}
		return e
	}
}

// uncoloured reads lines without the colours that Spring Boot writes to a terminal.
type uncoloured struct{ format }

var colour = regexp.MustCompile("\x1b\\[[0-9;]*m")

func newSpring(c *config) format { return uncoloured{presetOf(springBoot)(c)} }

func (u uncoloured) parse(w *writer, line []byte) error {
	if bytes.HasPrefix(line, []byte("\x1b[")) {
		line = colour.ReplaceAll(line, nil)
	}
	return u.format.parse(w, line)
}
