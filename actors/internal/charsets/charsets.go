// Package charsets finds, by Java's names, the character sets of text that is cut
// into lines.
package charsets

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/transform"

	"github.com/sluicehq/sluice/actors/source/interceptor"
)

// Charset is the character set of a text that is cut into lines.
type Charset interface {
	Name() string
	UTF8() bool
	Unit() int
	Decode(dst, b []byte) []byte
	Encode(dst, text []byte) []byte
}

// byteCharsets are the sets that interceptor does not have. In all of them a
// newline is one byte, and never a part of another character.
var byteCharsets = []string{
	"GBK", "GB18030", "Big5", "Shift_JIS", "EUC-JP", "EUC-KR", "KOI8-R", "KOI8-U",
	"windows-1250", "windows-1251", "windows-1253", "windows-1254", "windows-1255", "windows-1256", "windows-1257", "windows-1258",
	"ISO-8859-2", "ISO-8859-3", "ISO-8859-4", "ISO-8859-5", "ISO-8859-6", "ISO-8859-7", "ISO-8859-8", "ISO-8859-9", "ISO-8859-13",
}

// byteCharsetAliases are Java's other names of them, in lower case with hyphens.
var byteCharsetAliases = map[string]string{
	"cp936": "GBK", "ms936": "GBK", "windows-936": "GBK", "gb2312": "GBK", "euc-cn": "GBK", "euccn": "GBK", "x-euc-cn": "GBK",
	"gb18030-2000": "GB18030", "csbig5": "Big5",
	"shift-jis": "Shift_JIS", "sjis": "Shift_JIS", "x-sjis": "Shift_JIS", "ms-kanji": "Shift_JIS", "windows-31j": "Shift_JIS", "ms932": "Shift_JIS",
	"eucjp": "EUC-JP", "eucjis": "EUC-JP", "x-euc-jp": "EUC-JP", "x-eucjp": "EUC-JP",
	"euckr": "EUC-KR", "ksc5601": "EUC-KR", "ks-c-5601-1987": "EUC-KR", "ms949": "EUC-KR", "x-windows-949": "EUC-KR",
	"koi8": "KOI8-R", "latin2": "ISO-8859-2", "latin3": "ISO-8859-3", "latin4": "ISO-8859-4", "latin5": "ISO-8859-9",
	"cyrillic": "ISO-8859-5", "arabic": "ISO-8859-6", "greek": "ISO-8859-7", "hebrew": "ISO-8859-8",
}

// CharsetNamed finds a character set by a name or alias of Java; "" is UTF-8.
func CharsetNamed(name string) (Charset, error) {
	if c, err := interceptor.CharsetNamed(name); err == nil {
		return c, nil
	}
	key := strings.ToLower(strings.ReplaceAll(strings.TrimSpace(name), "_", "-"))
	if other, ok := byteCharsetAliases[key]; ok {
		key = other
	} else if part, ok := strings.CutPrefix(strings.TrimPrefix(key, "iso"), "8859-"); ok {
		key = "ISO-8859-" + part
	} else if part, ok := strings.CutPrefix(key, "cp125"); ok {
		key = "windows-125" + part
	}
	i := slices.IndexFunc(byteCharsets, func(c string) bool { return strings.EqualFold(c, key) })
	if i < 0 {
		return nil, fmt.Errorf("character set %q is not supported", name)
	}
	encoding, err := ianaindex.IANA.Encoding(byteCharsets[i])
	if err != nil {
		return nil, err
	}
	c := &ByteCharset{name: byteCharsets[i], decoder: encoding.NewDecoder(), encoder: encoding.NewEncoder()}
	if m, ok := encoding.(*charmap.Charmap); ok && strings.HasPrefix(c.name, "windows") {
		c.decoder = windows{Charmap: m}
	}
	return c, nil
}

// ByteCharset is one of byteCharsets.
type ByteCharset struct {
	name             string
	decoder, encoder transform.Transformer
}

func (c *ByteCharset) Name() string { return c.name }
func (c *ByteCharset) UTF8() bool   { return false }
func (c *ByteCharset) Unit() int    { return 1 }

// Decode appends b, in UTF-8, to dst. What is no character becomes U+FFFD.
func (c *ByteCharset) Decode(dst, b []byte) []byte {
	dst, _, _ = transform.Append(c.decoder, dst, b)
	return dst
}

// Encode appends text, which is UTF-8, to dst. What the set cannot write becomes
// a question mark, as in Java.
func (c *ByteCharset) Encode(dst, text []byte) []byte {
	for len(text) > 0 {
		var n int
		dst, n, _ = transform.Append(c.encoder, dst, text)
		if text = text[n:]; len(text) > 0 {
			_, n = utf8.DecodeRune(text)
			dst, text = append(dst, '?'), text[n:]
		}
	}
	return dst
}

// characterMax is the length of the longest character, one of GB18030.
const characterMax = 4

// Character is how much the first character of b counts in Java, and its
// length. One that b tears counts as one.
func (c *ByteCharset) Character(b []byte) (count, size int) {
	var text [utf8.UTFMax]byte
	for n := 1; n <= min(len(b), characterMax); n++ {
		// U+FFFD for what is malformed leaves no room for what follows it.
		for _, room := range []int{len("\uFFFD"), utf8.UTFMax} {
			if wrote, size, _ := c.decoder.Transform(text[:room], b[:n], false); size > 0 {
				return 1 + wrote/utf8.UTFMax, size
			}
		}
	}
	return 1, min(len(b), characterMax)
}

// windows reads an 8-bit set of Windows. Where such a set has no character,
// Charmap answers a control character, and Java says that the text is malformed.
type windows struct {
	transform.NopResetter
	*charmap.Charmap
}

func (w windows) Transform(dst, src []byte, _ bool) (wrote, read int, err error) {
	for ; read < len(src); read++ {
		r := w.DecodeByte(src[read])
		if r >= 0x80 && r < 0xa0 {
			r = utf8.RuneError
		}
		if wrote+utf8.RuneLen(r) > len(dst) {
			return wrote, read, transform.ErrShortDst
		}
		wrote += utf8.EncodeRune(dst[wrote:], r)
	}
	return wrote, read, nil
}

func UnitAt(b []byte, unit int, big bool) uint32 {
	switch {
	case unit == 2 && big:
		return uint32(binary.BigEndian.Uint16(b))
	case unit == 2:
		return uint32(binary.LittleEndian.Uint16(b))
	case big:
		return binary.BigEndian.Uint32(b)
	}
	return binary.LittleEndian.Uint32(b)
}
