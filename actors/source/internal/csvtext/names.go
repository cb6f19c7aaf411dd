package csvtext

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Names are the columns of the records under one header line.
type Names struct {
	// Fields are distinct and not empty.
	Fields []string
	// Needed is the number of values that a row must have. Spreadsheets pad a header with empty names.
	Needed int

	headers [][]string // the lines that are no rows
}

// NamesOf reads a header line. If that is empty, the names are c.Columns.
func (c *Config) NamesOf(header []byte, delimiter string) (*Names, error) {
	names := slices.Clone(c.Columns)
	n := &Names{headers: [][]string{c.Columns, c.header}}
	if len(header) > 0 {
		own, err := splitNames(header, delimiter)
		if err != nil {
			return nil, fmt.Errorf("the file's header line: %w", err)
		}
		names = c.renamed(own)
		n.headers = [][]string{own}
	}
	seen := map[string]bool{}
	for i, name := range names {
		if name == "" {
			name = fmt.Sprint("column_", i+1)
		} else {
			n.Needed = i + 1
		}
		for seen[name] {
			name = fmt.Sprint(name, "_column_", i+1) // not NAME_2, which tables take for a second column of NAME
		}
		seen[name] = true
		n.Fields = append(n.Fields, name)
	}
	return n, nil
}

// renamed gives a header's names the spelling of Columns, and applies the property header.
func (c *Config) renamed(own []string) []string {
	names := slices.Clone(own)
	for _, stated := range [][]string{c.Columns, c.header} {
		if sameNames(own, stated) { // by position, as names may be empty or repeated
			copy(names, c.Columns)
			return names
		}
	}
	for i, name := range own {
		same := func(other string) bool { return name != "" && sameName(name, other) }
		at := slices.IndexFunc(c.header, same)
		if at < 0 {
			at = slices.IndexFunc(c.Columns, same)
		}
		if 0 <= at && at < len(c.Columns) {
			names[i] = c.Columns[at]
		}
	}
	return names
}

// IsHeader reports whether values are those of the header line itself.
func (n *Names) IsHeader(values [][]byte) bool {
	return slices.ContainsFunc(n.headers, func(header []string) bool { return sameNames(values, header) })
}

// sameNames ignores empty names at the end.
func sameNames[T string | []byte](values []T, names []string) bool {
	for i := range max(len(values), len(names)) {
		var value, name string
		if i < len(values) {
			value = text(values[i])
		}
		if i < len(names) {
			name = names[i]
		}
		if !sameName(value, name) {
			return false
		}
	}
	return len(names) > 0
}

func text[T string | []byte](value T) string {
	if b, ok := any(&value).(*[]byte); ok {
		return view(*b)
	}
	return string(value)
}

// sameName takes "First Name" for first_name.
func sameName(value, name string) bool {
	for {
		value, name = strings.TrimLeft(value, " _"), strings.TrimLeft(name, " _")
		if value == "" || name == "" {
			return value == name
		}
		a, n := utf8.DecodeRuneInString(value)
		b, m := utf8.DecodeRuneInString(name)
		if unicode.ToLower(a) != unicode.ToLower(b) {
			return false
		}
		value, name = value[n:], name[m:]
	}
}

// vocabulary is a set of names, compared as by sameName.
type vocabulary struct {
	lists [][]string
	keys  map[string]bool
	key   []byte
}

func newVocabulary(lists ...[]string) *vocabulary {
	v := &vocabulary{lists: lists, keys: map[string]bool{}}
	for _, name := range slices.Concat(lists...) {
		v.keys[string(v.keyOf(name))] = true
	}
	delete(v.keys, "")
	return v
}

func (v *vocabulary) keyOf(name string) []byte {
	v.key = v.key[:0]
	for _, r := range name {
		if r != ' ' && r != '_' {
			v.key = utf8.AppendRune(v.key, unicode.ToLower(r))
		}
	}
	return v.key
}

// nameMax is the length above which a value is not looked up.
const nameMax = 256

// likeness is how much a record looks like a header line.
type likeness struct {
	filled  int  // values that are not empty
	known   int  // those that are in the vocabulary
	inPlace int  // those that name their own column
	data    int  // those that no header would have, such as numbers
	years   int  // of the data, those that a pivot table's header may have
	whole   bool // the record is one of the vocabulary's lists
}

func (v *vocabulary) compare(values [][]byte) (l likeness) {
	l.whole = slices.ContainsFunc(v.lists, func(names []string) bool { return sameNames(values, names) })
	for i, value := range values {
		if value = bytes.TrimSpace(value); len(value) == 0 {
			continue
		}
		l.filled++
		if isData(value) {
			l.data++
			if len(value) == len("2024") && "1900" <= view(value) && view(value) < "2100" {
				l.years++
			}
			continue
		}
		if len(value) > nameMax || !v.keys[string(v.keyOf(view(value)))] {
			continue
		}
		l.known++
		if slices.ContainsFunc(v.lists, func(names []string) bool { return i < len(names) && sameName(view(value), names[i]) }) {
			l.inPlace++
		}
	}
	return l
}

// mostlyKnown reports whether more than chance could explain of the values are names.
func (l likeness) mostlyKnown() bool { return l.known >= 2 && 2*l.known >= l.filled }

// dataWords are values, not names.
var dataWords = []string{"true", "false", "null", "nan", "n/a", "none", "-", `\N`}

// isData reports whether value is a number, an amount, a time, an address or a placeholder.
func isData(value []byte) bool {
	digits, letters := 0, 0
	for i, c := range value {
		switch {
		case isDigit(c):
			digits++
		case c == ':' && i > 0 && i+1 < len(value) && (isDigit(value[i-1]) && isDigit(value[i+1]) || value[i+1] == '/'):
			return true
		case c == '@' && i > 0 && bytes.IndexByte(value[i:], '.') > 0:
			return true
		case isLetter(c) && (digits == 0 || c|0x20 != 'e'), c >= 0xc3 && c != 0xe2: // 0xc2 and 0xe2 begin currency signs
			letters++
		}
	}
	if digits > 0 {
		return letters == 0
	}
	return len(value) <= len("false") && slices.ContainsFunc(dataWords, func(word string) bool { return strings.EqualFold(view(value), word) })
}

func isDigit(c byte) bool  { return '0' <= c && c <= '9' }
func isLetter(c byte) bool { return 'a' <= c|0x20 && c|0x20 <= 'z' }
