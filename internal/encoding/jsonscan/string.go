package jsonscan

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"unicode/utf16"
	"unicode/utf8"
)

const ones, highs = 0x0101010101010101, 0x8080808080808080

// plainBytes is how many of the eight bytes in w come before a quote, a backslash or a control
// character. A subtraction sets the high bit of a byte that was smaller, and its borrow only
// disturbs later bytes. Flipping bit 1 sorts the quote directly after the control characters.
func plainBytes(w uint64) int {
	return bits.TrailingZeros64((((w^ones*2)-ones*'!')|((w^ones*'\\')-ones))&^w&highs) >> 3
}

// shortString returns the end of the string at i if it has at most eight bytes and no
// escapes, else 0. It is small enough to be inlined.
func shortString(text []byte, i int) int {
	if rest := text[i+1:]; len(rest) > 8 {
		if n := plainBytes(binary.LittleEndian.Uint64(rest)); rest[n] == '"' {
			return i + n + 2
		}
	}
	return 0
}

// skipPlain returns the offset of the next quote, backslash or control character, or len(text).
func skipPlain(text []byte, i int) int {
	for ; i+8 <= len(text); i += 8 {
		if n := plainBytes(binary.LittleEndian.Uint64(text[i:])); n < 8 {
			return i + n
		}
	}
	for i < len(text) && text[i] >= ' ' && text[i] != '"' && text[i] != '\\' {
		i++
	}
	return i
}

// IndexInWord is the position of c in the first 8 bytes of b, or 8. Names and many values are too
// short to pay for a call of IndexByte.
func IndexInWord(b []byte, c byte) int {
	x := binary.LittleEndian.Uint64(b) ^ ones*uint64(c)
	return bits.TrailingZeros64((x-ones)&^x&highs) / 8
}

// NextQuote is the position of the first " from start on, escaped or not, or len(b).
func NextQuote(b []byte, start int) int {
	if start+8 <= len(b) {
		if n := IndexInWord(b[start:], '"'); n < 8 {
			return start + n
		}
	}
	if n := bytes.IndexByte(b[min(start, len(b)):], '"'); n >= 0 {
		return start + n
	}
	return len(b)
}

// StringEnd returns the offset after the string at i, or len(text) if that is not closed. It
// checks nothing else.
func StringEnd(text []byte, i int) int {
	for i = skipPlain(text, i+1); i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}

var shortEscapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// Escape decodes the escape sequence at the start of s. size is 0 if there is none. A lone
// surrogate is U+FFFD.
func Escape(s []byte) (r rune, size int) {
	if len(s) < 2 || s[0] != '\\' {
		return 0, 0
	}
	if c := shortEscapes[s[1]]; c != 0 {
		return rune(c), 2
	}
	if r = codeUnit(s); r < 0 {
		return 0, 0
	}
	if !utf16.IsSurrogate(r) {
		return r, 6
	}
	if pair := utf16.DecodeRune(r, codeUnit(s[6:])); pair != utf8.RuneError {
		return pair, 12
	}
	return utf8.RuneError, 6
}

// codeUnit decodes \uXXXX, or returns -1. It is small enough to be inlined.
func codeUnit(s []byte) (unit rune) {
	if len(s) < 6 || string(s[:2]) != `\u` {
		return -1
	}
	for _, c := range s[2:6] {
		if c-'0' <= 9 {
			unit = unit<<4 | rune(c-'0')
		} else if c |= 0x20; c-'a' < 6 {
			unit = unit<<4 | rune(c-'a'+10)
		} else {
			return -1
		}
	}
	return unit
}

// Unescape appends the contents of a string, given without its quotes, to dst. A backslash that
// starts no escape sequence stays.
func Unescape(dst, s []byte) []byte {
	for {
		n := bytes.IndexByte(s, '\\')
		if n < 0 {
			return append(dst, s...)
		}
		r, size := Escape(s[n:])
		if size == 0 {
			r, size = '\\', 1
		}
		dst, s = utf8.AppendRune(append(dst, s[:n]...), r), s[n+size:]
	}
}
