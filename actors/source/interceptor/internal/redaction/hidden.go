package redaction

import (
	"bytes"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

const (
	// distinctMin is the length from which a value is taken for a copy wherever it stands.
	distinctMin = 8
	// numberMin is the length from which a JSON number that equals a value is taken for a copy.
	numberMin = 6
	// comparedMax bounds the bytes that are compared for one event. Only a text that repeats the
	// start of a long value over and over gets there.
	comparedMax = 1 << 28
	// probedMax is the number of values up to which looking for each is faster than a search.
	probedMax = 16
)

// place is where a text stands in its event. It decides which occurrences of a value are copies.
type place int

const (
	inValue place = iota
	inName        // of a JSON member
	inCopy        // a field or header that an interceptor has filled from the same line
)

// hiddenValues are the values of an event's named fields and headers. The first pass over the
// event notes them. If one may recur, a second pass finds its copies.
//
// While searching is set, values is sorted, has no duplicates and does not change.
type hiddenValues struct {
	values    [][]byte
	fields    [][]byte // those of values that JSON fields have, as they are
	searching bool
	overflow  bool // values is incomplete, or a search was cut short

	buf      []byte // holds values
	first    [256]bool
	compared int
	scratch  [2][]byte
	plain    []byte
}

func (h *hiddenValues) reset() {
	h.values, h.fields, h.buf = h.values[:0], h.fields[:0], h.buf[:0]
	h.searching, h.overflow, h.compared = false, false, 0
}

// note remembers a value, and what it reads as once its escapes are decoded: copies are compared
// in that form.
func (h *hiddenValues) note(value []byte) {
	value = bytes.TrimSpace(value)
	if h.searching || len(value) == 0 || isLiteral(value) || isMarkedHash(value) {
		return
	}
	if len(h.values) > matchesMax {
		h.overflow = true
		return
	}
	value = h.keep(append(h.buf, value...))
	if marksOf(value)&encoded == 0 {
		return
	}
	for range levelsMax {
		h.keepIfOther(appendDecoded(h.buf, value), value)
		plain := h.keepIfOther(jsonscan.Unescape(h.buf, value), value)
		if plain == nil {
			return
		}
		value = plain
	}
}

func (h *hiddenValues) noteField(value []byte) {
	n := len(h.values)
	h.note(value)
	if len(h.values) > n {
		h.fields = append(h.fields, h.values[n])
	}
}

// hasAllFields reports whether line has a copy of each field's value.
func (h *hiddenValues) hasAllFields(line []byte) bool {
	for _, value := range h.fields {
		h.compared += len(line)
		if h.compared > comparedMax || !hasCopy(line, value) {
			return false
		}
	}
	return true
}

func hasCopy(line, value []byte) bool {
	for start := 0; ; start++ {
		n := bytes.Index(line[start:], value)
		if n < 0 {
			return false
		}
		start += n
		if isCopy(line, start, start+len(value), inCopy) {
			return true
		}
	}
}

func isLiteral(value []byte) bool {
	return string(value) == "true" || string(value) == "false" || string(value) == "null"
}

// keep makes a value of what was appended to h.buf.
func (h *hiddenValues) keep(extended []byte) []byte {
	value := extended[len(h.buf):]
	h.buf = extended
	h.values = append(h.values, value)
	return value
}

func (h *hiddenValues) keepIfOther(extended, original []byte) []byte {
	if bytes.Equal(extended[len(h.buf):], original) {
		return nil
	}
	return h.keep(extended)
}

// isShort reports whether value is too common to be taken for a copy outside inCopy.
func isShort(value []byte) bool {
	return len(value) < 3 || len(value) == 3 && endOfDigits(value, 0) == 3
}

// mayRecur is false only if no value is in text, in any spelling.
func (h *hiddenValues) mayRecur(text []byte, shortToo bool) bool {
	if len(h.values) > probedMax {
		return true
	}
	for level := range levelsMax {
		if h.occursIn(text, shortToo) {
			return true
		}
		if h.mayBeEncodedIn(text) {
			h.plain = appendDecoded(h.plain[:0], text)
			if h.occursIn(h.plain, shortToo) {
				return true
			}
		}
		if bytes.IndexByte(text, '\\') < 0 {
			return false
		}
		next := &h.scratch[level%2]
		*next = jsonscan.Unescape((*next)[:0], text)
		if len(*next) == len(text) {
			return false
		}
		text = *next
	}
	return true
}

func (h *hiddenValues) occursIn(text []byte, shortToo bool) bool {
	for _, value := range h.values {
		if (shortToo || !isShort(value)) && bytes.Contains(text, value) {
			return true
		}
	}
	return false
}

// mayBeEncodedIn leaves out the plus sign of a time zone, which most events have.
func (h *hiddenValues) mayBeEncodedIn(text []byte) bool {
	has := func(text []byte, c byte) bool { return bytes.IndexByte(text, c) >= 0 }
	return has(text, '%') || has(text, '&') || has(text, '\\') || has(h.buf, ' ') && has(text, '+')
}

// startSearching ends the first pass.
func (h *hiddenValues) startSearching() {
	slices.SortFunc(h.values, bytes.Compare)
	h.values = slices.CompactFunc(h.values, bytes.Equal)
	clear(h.first[:])
	for _, value := range h.values {
		h.first[value[0]] = true
	}
	h.searching = true
}

// has reports whether text as a whole is one of the values.
func (h *hiddenValues) has(text []byte) bool {
	if !h.searching {
		return false
	}
	_, found := slices.BinarySearchFunc(h.values, text, bytes.Compare)
	return found
}

// copies appends the copies in text to found.
func (h *hiddenValues) copies(found []match, text []byte, at place) []match {
	for i := 0; i < len(text) && !h.overflow; i++ {
		if !h.first[text[i]] {
			continue
		}
		if end := h.endOfCopy(text, i, at); end > 0 {
			found = note(found, match{i, end, verbatim})
			i = end - 1
		}
	}
	return found
}

// endOfCopy returns the end of the longest copy at text[start:], or 0.
func (h *hiddenValues) endOfCopy(text []byte, start int, at place) int {
	for rest := text[start:]; len(rest) > 0; {
		// A value that begins rest also begins the last value that does not sort after rest.
		i, equal := slices.BinarySearchFunc(h.values, rest, bytes.Compare)
		if !equal {
			i--
		}
		if i < 0 {
			return 0
		}
		n := commonPrefix(h.values[i], rest)
		if h.compared += n; h.compared > comparedMax {
			h.overflow = true
			return 0
		}
		if n == len(h.values[i]) {
			if isCopy(text, start, start+n, at) {
				return start + n
			}
			n--
		}
		rest = rest[:n]
	}
	return 0
}

func commonPrefix(a, b []byte) (n int) {
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

// isCopy reports whether text[start:end], which equals a value, is more than a coincidence.
func isCopy(text []byte, start, end int, at place) bool {
	value := text[start:end]
	switch {
	case at == inName: // a value such as "password" must not rename a field
		return len(value) >= distinctMin && slices.ContainsFunc(value, func(c byte) bool { return c < 'a' || c > 'z' })
	case isShort(value) && at == inCopy:
		return !continuesShort(text, start, -1) && !continuesShort(text, end-1, +1)
	case isShort(value):
		return false
	case len(value) >= distinctMin || at == inCopy:
		return true
	}
	return !continuesWord(text, start, -1) && !continuesWord(text, end-1, +1)
}

// continuesWord reports whether the word at text[edge] goes on in the direction step.
func continuesWord(text []byte, edge, step int) bool {
	return isAlnum(text[edge]) && isAlnum(byteAt(text, edge+step)) || continuesNumber(text, edge, step)
}

// continuesShort is continuesWord where a pattern may have cut digits from letters, as in pin7.
func continuesShort(text []byte, edge, step int) bool {
	c, next := text[edge], byteAt(text, edge+step)
	if !isAlnum(c) {
		return isAlnum(next)
	}
	return isAlnum(next) && isDigit(c) == isDigit(next) || continuesNumber(text, edge, step)
}

// continuesNumber reports whether text[edge] is a digit within a date, time, address or fraction.
func continuesNumber(text []byte, edge, step int) bool {
	next := byteAt(text, edge+step)
	return isDigit(text[edge]) && (next == '.' || next == ':' || next == '-') && isDigit(byteAt(text, edge+2*step))
}
