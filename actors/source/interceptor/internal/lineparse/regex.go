package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/grokpatterns"
)

// Matcher is the part of interceptor.Matcher that is used here.
type Matcher interface {
	Find(b []byte, at int, loc []int) ([]int, error)
	Group(name string) (int, bool)
}

var (
	errCarriageReturns = errors.New("lines end with a carriage return alone; convert the file to line feeds")
	errNoMatch         = errors.New("the pattern does not match")
	// errTimeout stands for the engine's own error, which quotes the line.
	errTimeout = errors.New("matching took over a second; write the pattern without look-around, back references and atomic groups")
)

// expression is a format with a named group for each field.
type expression struct {
	// whole matches a line to its end. part, which may be nil, is searched for if that fails.
	whole, part Matcher
	captures    []*capture
	// rest, if it has a name, is the text after a match of whole, which then need not reach the end.
	rest field
	// line keeps a line of which only a part matches.
	line     field
	layout   *layout
	mismatch error
	loc      []int
}

// capture is a field and its group.
type capture struct {
	field
	group int
}

func newRegex(c *config) format {
	return newSearch(c, newExpander(c, false), "(?<level>\\w+) (?<message>.*)")
}

func newGrok(c *config) format {
	c.env.Regex = c.env.Grok
	return newSearch(c, newExpander(c, true), "%{LOGLEVEL:level} %{GREEDYDATA:message}")
}

// newSearch compiles the user's pattern. A dot matches a line end too, so that the last field
// takes a joined stack trace.
func newSearch(c *config, x *expander, example string) format {
	pattern, err := x.expand("pattern", c.String("pattern"), false)
	if err == nil && len(x.captures) == 0 {
		err = fmt.Errorf("the pattern names no field; write it like %s", example)
	}
	if err != nil {
		return c.refusePattern(x.errProperty, err)
	}
	e := &expression{captures: x.captures, line: field{name: "_line"}, mismatch: errNoMatch}
	if e.part, err = c.env.Regex(`(?s)` + pattern); err == nil {
		err = e.compile(c, `(?s)\A(?:`+pattern+`)\s*\z`)
	}
	if err != nil {
		return c.refusePattern("pattern", fmt.Errorf("%w; correct the pattern, and try it with sluice parse", withoutPattern(err)))
	}
	return e
}

// withoutPattern removes the expanded pattern, which the user has not written, from an error of Env.Regex.
func withoutPattern(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

func (e *expression) compile(c *config, whole string) (err error) {
	if e.whole, err = c.env.Regex(whole); err != nil {
		return err
	}
	var fields []*field
	for i, one := range e.captures {
		one.group, _ = e.whole.Group(groupName(i))
		one.verbatim = one.name == "message"
		fields = append(fields, &one.field)
	}
	for _, f := range []*field{&e.rest, &e.line} {
		f.verbatim = true
		if f.name != "" {
			fields = append(fields, f)
		}
	}
	if e.layout, err = newLayout(fields); err == nil {
		c.apply(e.layout)
	}
	return err
}

func (e *expression) parse(w *writer, line []byte) (err error) {
	if e.hasSecondLine(line) {
		return errCarriageReturns
	}
	e.line.text = nil
	e.loc, err = e.whole.Find(line, 0, e.loc)
	if err == nil && len(e.loc) == 0 && e.part != nil {
		e.line.text = line
		e.loc, err = e.part.Find(line, 0, e.loc)
	}
	if err != nil {
		return errTimeout
	}
	if len(e.loc) == 0 || e.loc[0] == e.loc[1] {
		return e.mismatch
	}
	for _, one := range e.captures {
		one.text = nil
		if at := 2 * one.group; at > 0 && at < len(e.loc) && e.loc[at] < e.loc[at+1] {
			one.text = line[e.loc[at]:e.loc[at+1]]
		}
	}
	e.rest.text = line[e.loc[1]:]
	e.layout.write(w)
	return nil
}

// hasSecondLine reports whether a carriage return is followed by what matches on its own. Sources
// end a line only at a line feed, so the last field would take the rest of such a file.
func (e *expression) hasSecondLine(line []byte) bool {
	_, rest, found := bytes.Cut(line, []byte("\r"))
	if !found || bytes.IndexByte(line, '\n') >= 0 {
		return false
	}
	second, _, _ := bytes.Cut(bytes.TrimLeft(rest, "\r"), []byte("\r"))
	e.loc, _ = e.whole.Find(second, 0, e.loc)
	return len(e.loc) > 0
}

// impliedType is the type of a field that states none. The standard patterns state one for each
// number that is a quantity, so their other numbers, such as http.version, stay text.
func impliedType(pattern string, standard bool) valueType {
	switch pattern {
	case "TIMESTAMP_ISO8601", "HTTPDATE", "SYSLOGTIMESTAMP", "HTTPDERROR_DATE", "DATESTAMP_RFC2822", "DATESTAMP_OTHER":
		return typeTime
	case "INT", "POSINT", "NONNEGINT", "NUMBER", "BASE10NUM", "BOOL":
		if !standard {
			return typeAuto
		}
	}
	return typeString
}

func unknownPattern(name string) error {
	if upper := strings.ToUpper(name); grokpatterns.Standard()[upper] != "" {
		return fmt.Errorf("unknown grok pattern %s; write %s", name, upper)
	}
	return fmt.Errorf("unknown grok pattern %s; correct the name, or define it as definitions.%s", name, name)
}
