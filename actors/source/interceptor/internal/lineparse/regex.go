package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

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

const (
	// expandedMax bounds the bytes of a grok pattern with all its definitions put in.
	expandedMax = 256 << 10
	// nestingMax bounds how deeply definitions use each other.
	nestingMax = 64
)

// expander rewrites a pattern for the Java engine. It puts in grok's definitions, and numbers the
// named groups: Java allows neither _ nor . in a name, nor one name twice.
type expander struct {
	config   *config
	isGrok   bool
	captures []*capture
	size     int
	using    []string // the definitions being expanded
	// errProperty is the property that the last error is about.
	errProperty string
}

func newExpander(c *config, isGrok bool) *expander {
	return &expander{config: c, isGrok: isGrok, errProperty: "pattern"}
}

func groupName(i int) string { return fmt.Sprint("g", i) }

var (
	grokReference = regexp.MustCompile(`^%\{(\w+)(?::([^:{}]+)(?::(\w+))?)?\}`)
	namedGroup    = regexp.MustCompile(`^\(\?(?:P?<([^=!>][^>]*)>|'([^']+)')`)
	backReference = regexp.MustCompile(`^\\k<([^>]+)>`)
	posixClass    = regexp.MustCompile(`^\[:(alnum|alpha|blank|cntrl|digit|graph|lower|print|punct|space|upper|xdigit):\]`)
	repetition    = regexp.MustCompile(`^\{\d+(?:,\d*)?\}`)
	escape        = regexp.MustCompile(`^(?s:\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.)`)
	// digitsOnly matches the rest of a group that takes nothing but digits, signs and points.
	digitsOnly = regexp.MustCompile(`^(?:\\[d.+-]|0-9|1-9|\[(?:\\[d.+-]|[-+.0-9])+\]|\(\?:\\\.(?:\\d|\[0-9\])[+*]\)|\{[\d,]+\}|[-+*?|0-9])+\)`)
)

// expand rewrites text, which is the value of property, or a standard pattern that it uses.
func (x *expander) expand(property, text string, standard bool) (string, error) {
	// masked is text without grok's additions and of the same length, so that the engine's error
	// has the right position.
	var out, masked strings.Builder
	classes := 0
	// A YAML block ends with a line break, and a line has none at its end.
	for rest := strings.TrimRight(text, "\r\n"); rest != ""; {
		piece, n, err := x.next(property, rest, standard, &classes)
		if err != nil {
			return "", err
		}
		x.size += n
		if x.size > expandedMax {
			return "", x.errorIn("pattern", fmt.Errorf("with its definitions the pattern is longer than %d KiB; use fewer of them", expandedMax>>10))
		}
		out.WriteString(piece)
		masked.WriteString(mask(rest[:n], piece))
		rest = rest[n:]
	}
	if !standard {
		if _, err := x.config.env.Regex(masked.String()); err != nil {
			return "", x.errorIn(property, fmt.Errorf("%w; correct the pattern, and try it with sluice parse", withoutPattern(err)))
		}
	}
	return out.String(), nil
}

func mask(written, piece string) string {
	filler := strings.Repeat("x", utf8.RuneCountInString(written))
	switch {
	case written == piece:
		return written
	case written[0] == '(':
		return "(" + filler[1:]
	}
	return filler
}

func (x *expander) errorIn(property string, err error) error {
	x.errProperty = property
	return err
}

// next rewrites the first n bytes of rest. classes counts the open character classes.
func (x *expander) next(property, rest string, standard bool, classes *int) (piece string, n int, err error) {
	switch c := rest[0]; {
	case c == '\\':
		if m := backReference.FindStringSubmatch(rest); m != nil {
			i := slices.IndexFunc(x.captures, func(c *capture) bool { return c.name == dotted(m[1]) })
			if i < 0 {
				return "", 0, x.errorIn(property, fmt.Errorf("%s refers to no earlier group; correct the name", m[0]))
			}
			return `\k<` + groupName(i) + ">", len(m[0]), nil
		}
		n = max(1, len(escape.FindString(rest)))
		return rest[:n], n, nil
	case c == '[':
		if m := posixClass.FindStringSubmatch(rest); m != nil && *classes > 0 {
			name := strings.ToUpper(m[1][:1]) + m[1][1:]
			return `\p{` + strings.Replace(name, "Xd", "XD", 1) + "}", len(m[0]), nil
		}
		if standard && *classes > 0 { // these are written for RE2, which has no class within a class
			return `\[`, 1, nil
		}
		*classes++
		n = len(rest) - len(strings.TrimPrefix(strings.TrimPrefix(rest[1:], "^"), "]"))
		return rest[:n], n, nil
	case c == ']' && *classes > 0:
		*classes--
	case *classes > 0:
	case c == '%' && x.isGrok && strings.HasPrefix(rest, "%{"):
		return x.reference(property, rest, standard)
	case c == '{' && !repetition.MatchString(rest): // a literal to all engines but Java's
		return `\{`, 1, nil
	case c == '(':
		if m := namedGroup.FindStringSubmatch(rest); m != nil {
			typ := typeString
			if !standard && digitsOnly.MatchString(rest[len(m[0]):]) {
				typ = typeAuto
			}
			return x.open(m[1]+m[2], typ), len(m[0]), nil
		}
		if standard && !strings.HasPrefix(rest, "(?") {
			return "(?:", 1, nil
		}
	}
	return rest[:1], 1, nil
}

// open adds a field, and returns the start of its group.
func (x *expander) open(name string, typ valueType) string {
	x.captures = append(x.captures, &capture{field: field{name: dotted(name), typ: typ}})
	return "(?<" + groupName(len(x.captures)-1) + ">"
}

// dotted turns Logstash's [a][b] into a.b.
func dotted(name string) string {
	if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		return strings.ReplaceAll(name[1:len(name)-1], "][", ".")
	}
	return name
}

// reference expands the %{NAME:field:type} at the start of rest.
func (x *expander) reference(property, rest string, standard bool) (piece string, n int, err error) {
	m := grokReference.FindStringSubmatch(rest)
	if m == nil {
		return "", 0, x.errorIn(property, fmt.Errorf("%.30q is no grok reference; write %%{PATTERN}, %%{PATTERN:field} or %%{PATTERN:field:type}", rest))
	}
	name, fieldName, typeName := m[1], m[2], m[3]
	if slices.Contains(x.using, name) || len(x.using) == nestingMax {
		return "", 0, x.errorIn(property, fmt.Errorf("%s uses itself, or definitions nest more than %d deep; remove a reference", name, nestingMax))
	}
	piece = "(?:"
	if fieldName != "" {
		typ := impliedType(name, standard)
		if typeName != "" {
			if typ, err = typeNamed(typeName); err != nil {
				return "", 0, x.errorIn(property, fmt.Errorf("%s: %w", m[0], err))
			}
		}
		piece = x.open(fieldName, typ)
	}
	definition, isStandard := grokpatterns.Standard()[name]
	if own := "definitions." + name; x.config.Has(own) {
		property, definition, isStandard = own, x.config.String(own), false
	} else if !isStandard {
		return "", 0, x.errorIn(property, unknownPattern(name))
	}
	x.using = append(x.using, name)
	inner, err := x.expand(property, definition, isStandard)
	x.using = x.using[:len(x.using)-1]
	return piece + inner + ")", len(m[0]), err
}
