package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

var (
	errNoPair       = errors.New("the line does not begin with key=value")
	errTooManyPairs = fmt.Errorf("the line has more than %d keys", fieldsMax)
)

// logfmt reads key=value pairs. github.com/go-logfmt/logfmt is not used because it refuses
// url=/a?b=c and Go's \x escapes, which loggers write, and cannot go on after a refused line.
type logfmt struct {
	// known has the fields that the settings say something about.
	known      map[string]*field
	auto, text field
	pairs      []pair
	unescaped  []byte
}

type pair struct {
	key, value []byte
	quoted     bool
	written    bool
}

func newLogfmt(c *config) format {
	l := &logfmt{known: c.namedFields(), auto: field{typ: typeAuto}}
	for _, name := range []string{"msg", "message"} {
		if l.known[name] == nil {
			l.known[name] = &l.text
		}
	}
	return l
}

func (l *logfmt) parse(w *writer, line []byte) error {
	if err := l.split(line); err != nil {
		return err
	}
	for i := range l.pairs {
		if !l.pairs[i].written {
			w.buf = append(appendString(append(w.buf, ','), l.pairs[i].key), ':')
			l.writeValues(w, l.pairs[i:])
		}
	}
	w.buf[0] = '{'
	w.buf = append(w.buf, '}')
	return nil
}

// writeValues writes the value of the first pair, or an array if its key is repeated.
func (l *logfmt) writeValues(w *writer, pairs []pair) {
	repeated := false
	for i := 1; i < len(pairs) && !repeated; i++ {
		repeated = bytes.Equal(pairs[i].key, pairs[0].key)
	}
	if !repeated {
		l.writeValue(w, &pairs[0])
		return
	}
	start := len(w.buf)
	for i := range pairs {
		if bytes.Equal(pairs[i].key, pairs[0].key) {
			w.buf = append(w.buf, ',')
			l.writeValue(w, &pairs[i])
		}
	}
	w.buf[start] = '['
	w.buf = append(w.buf, ']')
}

func (l *logfmt) writeValue(w *writer, p *pair) {
	p.written = true
	f, known := l.known[string(p.key)]
	switch {
	case p.value == nil && known && f.declared:
		w.value(f, marked)
	case p.value == nil:
		w.buf = append(w.buf, "true"...)
	case len(p.value) == 0 && !p.quoted:
		w.buf = append(w.buf, "null"...)
	case known:
		w.value(f, p.value)
	case p.quoted:
		w.value(&l.text, p.value)
	default:
		l.auto.name = view(p.key)
		w.value(&l.auto, p.value)
	}
}

// split fills l.pairs with at least one pair. A key alone has a nil value.
func (l *logfmt) split(line []byte) error {
	l.pairs, l.unescaped = l.pairs[:0], l.unescaped[:0]
	failAt := func(i int, problem string) error {
		return fmt.Errorf("column %d: %s", utf8.RuneCount(line[:i])+1, problem)
	}
	for i := 0; i < len(line); {
		if line[i] == '\n' || line[i] == '\r' {
			return failAt(i, "another line follows")
		}
		if line[i] <= ' ' {
			i++
			continue
		}
		start := i
		for i < len(line) && line[i] > ' ' && line[i] != '=' && line[i] != '"' {
			i++
		}
		p := pair{key: line[start:i]}
		hasValue := i < len(line) && line[i] == '='
		switch {
		case len(l.pairs) == 0 && !hasValue: // any sentence would be a row of keys
			return errNoPair
		case len(l.pairs) == fieldsMax:
			return errTooManyPairs
		case i == start || i < len(line) && line[i] == '"':
			return failAt(start, "expected a key")
		case !hasValue && (!isLetter(line[start]) || bytes.ContainsAny(p.key, "(:,/")): // a value without its quotes
			return failAt(start, "expected key=value")
		case !hasValue:
		case i+1 < len(line) && line[i+1] == '"':
			end := index(line, i+2, []byte(`"`), true)
			if end < 0 {
				return failAt(i+1, "the quote is not closed")
			}
			if end+1 < len(line) && line[end+1] > ' ' {
				return failAt(end+1, "expected a space after the quote")
			}
			p.value, p.quoted = l.unescape(line[i+2:end]), true
			i = end + 1
		default:
			for start = i + 1; i < len(line) && line[i] > ' '; {
				i++
			}
			p.value = line[start:i]
		}
		l.pairs = append(l.pairs, p)
	}
	if len(l.pairs) == 0 {
		return errEmpty
	}
	return nil
}

// unescape reads the escapes of Go and of JSON. A backslash that starts none stays.
func (l *logfmt) unescape(value []byte) []byte {
	if bytes.IndexByte(value, '\\') < 0 {
		return value
	}
	start := len(l.unescaped)
	for {
		plain, _, found := strings.Cut(view(value), `\`)
		l.unescaped = append(l.unescaped, plain...)
		if value = value[len(plain):]; !found {
			return l.unescaped[start:]
		}
		if r, size := jsonscan.Escape(value); size > 0 {
			l.unescaped, value = utf8.AppendRune(l.unescaped, r), value[size:]
			continue
		}
		r, isRune, tail, err := strconv.UnquoteChar(view(value), '"')
		switch {
		case err != nil:
			l.unescaped, tail = append(l.unescaped, '\\'), view(value[1:])
		case isRune:
			l.unescaped = utf8.AppendRune(l.unescaped, r)
		default:
			l.unescaped = append(l.unescaped, byte(r))
		}
		value = value[len(value)-len(tail):]
	}
}
