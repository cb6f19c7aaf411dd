package charsets

import (
	"fmt"
	"math/bits"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/transform"
)

// codeMax is the length of the longest character, one of GB18030.
const codeMax = 4

// table maps a superset of ASCII to Unicode and back. A code is a character's bytes,
// read as a big-endian number.
type table struct {
	short  []rune        // by code of one or two bytes; 0: not such a character
	runes  map[rune]rune // by code, where Java differs from the base
	codes  map[rune]rune // by character, likewise
	decode transform.Transformer
	encode transform.Transformer // both are stateless; nil for a single-byte set
}

// newTable puts Java's mappings over base, which is nil for a single-byte set. They are
// written as "from:to:count" in hex, for count consecutive values. A decoding implies
// the encoding that reverses it.
func newTable(base encoding.Encoding, decodings, encodings string) *table {
	t := &table{short: make([]rune, 1<<8), runes: map[rune]rune{}, codes: map[rune]rune{}}
	eachMapping(decodings, func(code, r rune) { t.runes[code], t.codes[r] = r, code })
	eachMapping(encodings, func(r, code rune) { t.codes[r] = code })
	if base != nil {
		t.short, t.decode, t.encode = make([]rune, 1<<16), base.NewDecoder(), base.NewEncoder()
	}
	var buf [codeMax]byte
	for code := rune(utf8.RuneSelf); int(code) < len(t.short); code++ {
		b := appendCode(buf[:0], code)
		if b[0] < utf8.RuneSelf {
			continue
		}
		if r, size := t.lookup(b); r > 0 && size == len(b) {
			t.short[code] = r
		}
	}
	return t
}

func eachMapping(runs string, do func(from, to rune)) {
	for run := range strings.FieldsSeq(runs) {
		var from, to, count uint32
		if _, err := fmt.Sscanf(run, "%x:%x:%x", &from, &to, &count); err != nil {
			panic("charsets: invalid mapping in java.txt: " + run)
		}
		for i := range count {
			do(rune(from+i), rune(to+i))
		}
	}
}

func appendCode(dst []byte, code rune) []byte {
	for shift := (bits.Len32(uint32(code)) - 1) &^ 7; shift >= 0; shift -= 8 {
		dst = append(dst, byte(code>>shift))
	}
	return dst
}

func (t *table) next(b []byte) (r rune, size int) {
	if b[0] < utf8.RuneSelf {
		return rune(b[0]), 1
	}
	if r := t.short[b[0]]; r != 0 {
		return r, 1
	}
	if t.decode != nil && len(b) > 1 {
		if r := t.short[int(b[0])<<8|int(b[1])]; r != 0 {
			return r, 2
		}
	}
	return t.lookup(b)
}

// lookup is next without the cache in short.
func (t *table) lookup(b []byte) (r rune, size int) {
	b = b[:min(len(b), codeMax)]
	code := rune(0)
	for i, x := range b {
		code = code<<8 | rune(x)
		if r, ok := t.runes[code]; ok {
			return r, i + 1
		}
	}
	if t.decode == nil {
		return malformed, 1
	}
	var text [utf8.UTFMax]byte
	for n := 1; n <= len(b); n++ {
		// U+FFFD for what is malformed must leave no room for what follows it.
		for _, room := range [...]int{len("\uFFFD"), utf8.UTFMax} {
			wrote, size, _ := t.decode.Transform(text[:room], b[:n], false)
			if size == 0 {
				continue
			}
			if r, length := utf8.DecodeRune(text[:wrote]); r != utf8.RuneError && length == wrote {
				return r, size
			}
			if size == 2 && b[1] < utf8.RuneSelf {
				size = 1 // as in Java, an ASCII character survives the error before it
			}
			return malformed, size
		}
	}
	if len(b) == codeMax {
		return malformed, 1
	}
	return incomplete, len(b)
}

func (t *table) appendRune(dst []byte, r rune) []byte {
	if r < utf8.RuneSelf {
		return append(dst, byte(r))
	}
	if code, ok := t.codes[r]; ok {
		return appendCode(dst, code)
	}
	if t.encode != nil {
		var text [utf8.UTFMax]byte
		if out, _, err := transform.Append(t.encode, dst, utf8.AppendRune(text[:0], r)); err == nil {
			return out
		}
	}
	return append(dst, '?')
}
