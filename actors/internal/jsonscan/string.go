package jsonscan

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"math/bits"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// plainBytes is how many of the eight bytes in w come before a quote, a backslash or a control
// character. A subtraction sets the high bit of a byte that was smaller, and its borrow only
// disturbs later bytes. Flipping bit 1 sorts the quote directly after the control characters.
func plainBytes(w uint64) int {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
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

// Escape decodes the escape sequence at the start of s. size is 0 if there is none. A lone
// surrogate is U+FFFD.
func Escape(s []byte) (r rune, size int) {
	if len(s) < 2 || s[0] != '\\' {
		return 0, 0
	}
	if n := strings.IndexByte(`"\/bfnrt`, s[1]); n >= 0 {
		return rune("\"\\/\b\f\n\r\t"[n]), 2
	}
	r, ok := codeUnit(s)
	if !ok {
		return 0, 0
	}
	if !utf16.IsSurrogate(r) {
		return r, 6
	}
	if low, ok := codeUnit(s[6:]); ok && utf16.DecodeRune(r, low) != utf8.RuneError {
		return utf16.DecodeRune(r, low), 12
	}
	return utf8.RuneError, 6
}

// codeUnit decodes \uXXXX.
func codeUnit(s []byte) (rune, bool) {
	var unit [2]byte
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	_, err := hex.Decode(unit[:], s[2:6])
	return rune(binary.BigEndian.Uint16(unit[:])), err == nil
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
