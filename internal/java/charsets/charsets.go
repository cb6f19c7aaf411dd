// Package charsets reads and writes Java's character sets, by Java's names. Validation
// and every component take them from here.
//
// Names, aliases and mappings are a JDK's; see java.txt.
package charsets

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
	"unicode/utf8"
)

// Charset reads and writes one character set. It is safe for concurrent use.
type Charset struct {
	name string
	unit int // bytes of a code unit

	// UTF-16 and UTF-32 only.
	little    bool
	detect    bool // a byte order mark overrides little
	writesBOM bool

	table func() *table // nil for the Unicode encodings
}

// Name is the set's name as Java writes it.
func (c *Charset) Name() string { return c.name }

// UTF8 reports whether text needs no conversion.
func (c *Charset) UTF8() bool { return c.unit == 1 && c.table == nil }

// Unit is the size of a code unit in bytes: 1, 2 or 4. Where it is 1, the bytes up to
// '/' (newline and NUL among them) are never a part of another character.
func (c *Charset) Unit() int { return c.unit }

// UnitAt is the code unit that b begins with.
func (c *Charset) UnitAt(b []byte) uint32 {
	switch {
	case c.unit == 1:
		return uint32(b[0])
	case c.unit == 2 && c.little:
		return uint32(binary.LittleEndian.Uint16(b))
	case c.unit == 2:
		return uint32(binary.BigEndian.Uint16(b))
	case c.little:
		return binary.LittleEndian.Uint32(b)
	}
	return binary.BigEndian.Uint32(b)
}

// IndexNewline finds the first newline in b, which begins with a character; -1 if
// there is none.
func (c *Charset) IndexNewline(b []byte) int {
	if c.unit == 1 {
		return bytes.IndexByte(b, '\n')
	}
	for at := 0; at+c.unit <= len(b); at += c.unit {
		if c.UnitAt(b[at:]) == '\n' {
			return at
		}
	}
	return -1
}

// Sniff finds out in which byte order b, the beginning of a text, is written. It
// returns the character set of what follows and the length of the byte order mark that
// Java would drop, or nil when it takes more bytes to know.
func (c *Charset) Sniff(b []byte) (known *Charset, mark int) {
	if !c.detect {
		return c, 0
	}
	if len(b) < c.unit {
		return nil, 0
	}
	known = &Charset{name: c.name, unit: c.unit, little: !c.little}
	if known.UnitAt(b) == bom {
		return known, c.unit
	}
	if known.little = c.little; known.UnitAt(b) == bom {
		return known, c.unit
	}
	return known, 0
}

// Fixed is the character set of a text without a byte order mark.
func (c *Charset) Fixed() *Charset {
	known, _ := c.Sniff(make([]byte, c.unit))
	return known
}

// BOM is the length of the byte order mark that b begins with, or 0. Java keeps the
// mark as a character of UTF-8, and where the set's name gives the byte order.
func (c *Charset) BOM(b []byte) int {
	if len(b) > 0 {
		if r, size := c.next(b); r == bom {
			return size
		}
	}
	return 0
}

const bom = 0xfeff

// Results of next beside characters.
const (
	malformed  rune = -1
	incomplete rune = -2 // b ends inside a character
)

// next decodes the first character of b, which is not empty.
func (c *Charset) next(b []byte) (r rune, size int) {
	switch {
	case c.table != nil:
		return c.table().next(b)
	case c.unit == 1:
		return nextUTF8(b)
	case len(b) < c.unit:
		return incomplete, len(b)
	}
	r = rune(c.UnitAt(b))
	if c.unit == 2 && r >= 0xd800 && r < 0xdc00 {
		if len(b) < 4 {
			return incomplete, len(b)
		}
		if pair := utf16.DecodeRune(r, rune(c.UnitAt(b[2:]))); pair != utf8.RuneError {
			return pair, 4
		}
	}
	if !utf8.ValidRune(r) {
		r = malformed
	}
	return r, c.unit
}

// nextUTF8 counts as one error as many bytes as could have begun a character.
func nextUTF8(b []byte) (r rune, size int) {
	if r, size = utf8.DecodeRune(b); r != utf8.RuneError || size > 1 {
		return r, size
	}
	if !utf8.FullRune(b) {
		return incomplete, len(b)
	}
	for size < len(b) && !utf8.FullRune(b[:size+1]) {
		size++
	}
	return malformed, size
}

// Character is the length of the first character of b, in Java's chars and in bytes.
// What is malformed counts as one char.
func (c *Charset) Character(b []byte) (chars, size int) {
	r, size := c.next(b)
	return max(1, utf16.RuneLen(r)), size
}

// Whole is how many of the bytes of b can be decoded before more have come.
func (c *Charset) Whole(b []byte) int {
	n := 0
	for n < len(b) {
		r, size := c.next(b[n:])
		if r == incomplete {
			break
		}
		n += size
	}
	return n
}

// Decode appends b, in UTF-8, to dst. What is malformed becomes U+FFFD.
func (c *Charset) Decode(dst, b []byte) []byte {
	dst, _ = c.DecodeWith(dst, b, "\uFFFD")
	return dst
}

// DecodeWith is Decode with another replacement. It reports whether b was valid.
func (c *Charset) DecodeWith(dst, b []byte, replacement string) (_ []byte, valid bool) {
	if c.UTF8() && utf8.Valid(b) {
		return append(dst, b...), true
	}
	if known, mark := c.Sniff(b); known != nil {
		c, b = known, b[mark:]
	}
	valid = true
	for len(b) > 0 {
		if c.unit == 1 && b[0] < utf8.RuneSelf {
			dst, b = append(dst, b[0]), b[1:]
			continue
		}
		r, size := c.next(b)
		if b = b[size:]; r < 0 {
			dst, valid = append(dst, replacement...), false
		} else {
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst, valid
}

// Encode appends text, which is UTF-8, to dst in the character set. What the set cannot
// write becomes a question mark, as in Java.
func (c *Charset) Encode(dst, text []byte) []byte {
	if c.UTF8() {
		return append(dst, text...)
	}
	if c.writesBOM && len(text) > 0 {
		dst = c.appendUnit(dst, bom)
	}
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		text = text[size:]
		switch {
		case c.table != nil:
			dst = c.table().appendRune(dst, r)
		case c.unit == 2 && r > 0xffff:
			high, low := utf16.EncodeRune(r)
			dst = c.appendUnit(c.appendUnit(dst, high), low)
		default:
			dst = c.appendUnit(dst, r)
		}
	}
	return dst
}

func (c *Charset) appendUnit(dst []byte, r rune) []byte {
	var order binary.AppendByteOrder = binary.BigEndian
	if c.little {
		order = binary.LittleEndian
	}
	if c.unit == 2 {
		return order.AppendUint16(dst, uint16(r))
	}
	return order.AppendUint32(dst, uint32(r))
}
