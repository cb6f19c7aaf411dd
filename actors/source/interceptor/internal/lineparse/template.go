package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// shape is what is known of a variable's text. It tells where the text ends when the literal after
// it can also occur inside.
type shape int

const (
	shapeText    shape = iota // anything
	shapeWord                 // no spaces
	shapeAddress              // a word that may have colons
	shapeList                 // words, separated by ", " or " : "
	shapeUser                 // anything that a client sends as its name
	shapeRequest              // GET /path HTTP/1.1
	shapeTime                 // like variable.example
)

// variable is a place in a template that the server fills in.
type variable struct {
	field
	shape shape
	// example is a shortest text of a shapeTime.
	example string
	// until is the literal that follows. Only the last variable may have none.
	until []byte

	// spaced is set if until could be part of the text before this one, so that only this one's
	// type shows whether the line was split in the right place.
	spaced bool
	// afterIdent is set for the user in Apache's "%l %u".
	afterIdent bool
	// nextExample is the example of the variable after this one.
	nextExample string
	// skipped is the number of leading bytes in which until is not looked for.
	skipped   int
	unescaped []byte
}

// template is a compiled access log format: literals and variables in turn. It reads a line in one
// pass and never backtracks.
type template struct {
	prefix    []byte
	variables []*variable
	escaping  escaping

	layout *layout
	// request is the variable that is also split, or nil.
	request                *variable
	method, path, protocol field

	// Where the last line stopped matching.
	failedAt int
	failed   *variable // nil: in the prefix
	problem  problem
}

type problem int

const (
	noLiteral problem = iota
	wrongShape
	extraText
)

func (t *template) addLiteral(text string) {
	if len(t.variables) == 0 {
		t.prefix = append(t.prefix, text...)
		return
	}
	last := t.variables[len(t.variables)-1]
	last.until = append(last.until, text...)
}

// add appends v. Variables with nothing between them cannot be told apart, and become one field.
func (t *template) add(v variable) {
	if n := len(t.variables); n > 0 && len(t.variables[n-1].until) == 0 {
		*t.variables[n-1] = variable{field: field{name: t.variables[n-1].name + "_" + v.name}}
		return
	}
	t.variables = append(t.variables, &v)
}

// finish is called after the last literal or variable.
func (t *template) finish() (err error) {
	var fields []*field
	for i, v := range t.variables {
		fields = append(fields, &v.field)
		if v.shape == shapeRequest && t.request == nil {
			t.request = v
			t.method.name, t.path.name, t.protocol.name = "method", "path", "protocol"
			fields = append(fields, &t.method, &t.path, &t.protocol)
		}
		if v.shape == shapeTime && len(v.until) > 0 && strings.IndexByte(v.example, v.until[0]) >= 0 {
			v.skipped = len(v.example)
		}
		if i > 0 {
			before := t.variables[i-1]
			before.nextExample = v.example
			v.afterIdent = before.name == "remote_ident" && string(before.until) == " "
			v.spaced = (before.shape == shapeText || before.shape == shapeUser || before.spaced) && string(before.until) == " "
		}
	}
	t.layout, err = newLayout(fields)
	return err
}

// match sets the text of each field.
func (t *template) match(line []byte) bool {
	rest, ok := bytes.CutPrefix(line, t.prefix)
	if !ok {
		return t.fail(0, nil, noLiteral)
	}
	escaped := t.escaping != escapeNone && bytes.IndexByte(line, '\\') >= 0
	for _, v := range t.variables {
		end := v.end(rest, escaped)
		if end < 0 {
			return t.fail(len(line)-len(rest), v, noLiteral)
		}
		v.text = rest[:end]
		if !v.hasShape() {
			return t.fail(len(line)-len(rest), v, wrongShape)
		}
		if escaped && bytes.IndexByte(v.text, '\\') >= 0 {
			v.unescaped = t.escaping.unescape(v.unescaped[:0], v.text)
			v.text = v.unescaped
		}
		// With escape=json or none, nginx writes nothing instead of "-". Apache has "" for no user.
		if end == 0 && (t.escaping != escapeDefault || v.typ != typeString) || v.shape == shapeUser && string(v.text) == `""` {
			v.text = nil
		}
		rest = rest[end+len(v.until):]
	}
	if len(bytes.TrimLeft(rest, " \t")) > 0 {
		return t.fail(len(line)-len(rest), t.variables[len(t.variables)-1], extraText)
	}
	if t.request != nil {
		t.method.text, t.path.text, t.protocol.text = splitRequest(t.request.text)
	}
	return true
}

func (t *template) fail(at int, v *variable, p problem) bool {
	t.failedAt, t.failed, t.problem = at, v, p
	return false
}

// reason says why match has refused line.
func (t *template) reason(line []byte) error {
	column := utf8.RuneCount(line[:t.failedAt]) + 1
	switch {
	case t.failed == nil:
		return fmt.Errorf("the line does not begin with '%s'", t.prefix)
	case t.problem == wrongShape:
		return fmt.Errorf("column %d: the text is no %s", column, t.failed.name)
	case t.problem == extraText:
		return fmt.Errorf("column %d: more text follows %s, the last field of the format", column, t.failed.name)
	}
	return fmt.Errorf("column %d: expected %s and then '%s'", column, t.failed.name, t.failed.until)
}

// end is the length of v's text at the start of rest, or -1.
func (v *variable) end(rest []byte, escaped bool) int {
	if len(v.until) == 0 {
		return len(bytes.TrimRight(rest, " "))
	}
	from := 0
	if v.skipped <= len(rest) && !bytes.HasPrefix(rest, []byte("-")) {
		from = v.skipped
	}
	first := index(rest, from, v.until, escaped)
	end := first
	switch {
	case end < 0:
	case v.shape == shapeList:
		for end > 0 && continuesList(rest, end) {
			end = index(rest, end+1, v.until, escaped)
		}
	case v.shape == shapeAddress && v.until[0] == ':': // before a port
		for i := end; i < len(rest) && (isHex(rest[i]) || rest[i] == ':' || rest[i] == '.'); i++ {
			if bytes.HasPrefix(rest[i:], v.until) {
				end = i
			}
		}
	case v.shape == shapeRequest && v.until[0] == ' ' && isMethod(rest[:end]):
		if i := bytes.Index(rest, []byte(" HTTP/")); i >= 0 {
			end = index(rest, i+1, v.until, escaped)
		}
	case v.shape == shapeUser: // a name may have " [" in it, but no colon and so no time
		for end >= 0 && !beginsLike(rest[end+len(v.until):], v.nextExample) {
			end = index(rest, end+1, v.until, escaped)
		}
		if end < 0 {
			return first
		}
	}
	return end
}

// index finds literal in text from an offset on. If escaped, it passes over what follows a backslash.
func index(text []byte, from int, literal []byte, escaped bool) int {
	for {
		i := bytes.IndexByte(text[from:], literal[0])
		if i < 0 {
			return -1
		}
		i += from
		backslashes := 0
		for escaped && literal[0] != '\\' && backslashes < i && text[i-backslashes-1] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 && bytes.HasPrefix(text[i:], literal) {
			return i
		}
		from = i + 1
	}
}

// beginsLike reports whether text has its digits and colons where example has them.
func beginsLike(text []byte, example string) bool {
	if len(text) < len(example) {
		return false
	}
	for i := range len(example) {
		if (text[i]-'0' <= 9) != (example[i]-'0' <= 9) || (text[i] == ':') != (example[i] == ':') {
			return false
		}
	}
	return true
}

// continuesList reports whether text[i] is part of a separator.
func continuesList(text []byte, i int) bool {
	return text[i] == ' ' && (text[i-1] == ',' || bytes.HasSuffix(text[:i], []byte(" :")) || bytes.HasPrefix(text[i:], []byte(" : ")))
}

// hasShape keeps a line of another format from being read with its fields shifted.
func (v *variable) hasShape() bool {
	if v.spaced && (v.typ == typeInt || v.typ == typeFloat) && leadingDigits(view(v.text)) == 0 && string(v.text) != "-" {
		return false
	}
	switch v.shape {
	case shapeWord, shapeAddress:
		return bytes.IndexByte(v.text, ' ') < 0
	case shapeList:
		for i, c := range v.text {
			if c == ' ' && v.typ != typeString && (i == 0 || !continuesList(v.text, i)) {
				return false
			}
		}
	case shapeUser: // with more before the address, the name would take in the ident's "-"
		return !v.afterIdent || !bytes.HasPrefix(v.text, []byte("- ")) && !bytes.Contains(v.text, []byte(" - "))
	case shapeText, shapeRequest, shapeTime:
	}
	return true
}

// splitRequest returns nothing for what is no request line, such as the start of a TLS handshake.
func splitRequest(request []byte) (method, path, protocol []byte) {
	method, path, _ = bytes.Cut(request, []byte(" "))
	if !isMethod(method) || len(path) == 0 {
		return nil, nil, nil
	}
	last := bytes.LastIndexByte(path, ' ')
	switch {
	case last < 0 && path[0] == '/': // HTTP/0.9
		return method, path, nil
	case last > 0 && bytes.HasPrefix(path[last+1:], []byte("HTTP/")):
		return method, bytes.Trim(path[:last], " "), path[last+1:]
	}
	return nil, nil, nil
}

func isMethod(word []byte) bool {
	for i, c := range word {
		if !isLetter(c) && (i == 0 || c != '-' && c != '_') {
			return false
		}
	}
	return len(word) > 0
}

// templates is an access log in one of several formats. No line matches two of them.
type templates struct {
	all  []*template
	last *template // matched the line before
}

// newTemplates compiles the property pattern, or without it the defaults. named has the formats
// that a server's own configuration knows by name.
func newTemplates(c *config, compile func(*config, string) (*template, error), named map[string]string, defaults ...string) format {
	if c.Has("pattern") {
		defaults = []string{strings.TrimSpace(c.String("pattern"))}
	}
	f := &templates{}
	var layouts []*layout
	for _, pattern := range defaults {
		if known, ok := named[pattern]; ok {
			pattern = known
		}
		t, err := compile(c, pattern)
		if err == nil && len(t.variables) == 0 {
			err = errors.New("the format has no variable; paste the log_format or LogFormat line of the server's configuration")
		}
		if err == nil {
			err = t.finish()
		}
		if err != nil {
			return c.refusePattern("pattern", err)
		}
		f.all, layouts = append(f.all, t), append(layouts, t.layout)
	}
	c.apply(layouts...)
	f.last = f.all[0]
	return f
}

func (f *templates) parse(w *writer, line []byte) error {
	if f.last.match(line) {
		f.last.layout.write(w)
		return nil
	}
	furthest := f.all[0]
	for _, t := range f.all {
		if t != f.last && t.match(line) {
			f.last = t
			t.layout.write(w)
			return nil
		}
		if t.failedAt > furthest.failedAt {
			furthest = t
		}
	}
	return furthest.reason(line)
}

func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }
