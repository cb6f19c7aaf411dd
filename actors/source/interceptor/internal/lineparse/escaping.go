package lineparse

import (
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// escaping is how a server writes special bytes of a variable.
type escaping int

const (
	// escapeDefault is nginx's \xHH, and Apache's, which also has C's \" and \n. nginx never writes
	// those, so one reader serves both.
	escapeDefault escaping = iota
	escapeJSON
	escapeNone
)

func (e escaping) unescape(dst, text []byte) []byte {
	if e == escapeJSON {
		return jsonscan.Unescape(dst, text)
	}
	for i := 0; i < len(text); i++ {
		c := text[i]
		if c == '\\' && i+1 < len(text) {
			if n := strings.IndexByte(`"\bnrtvf`, text[i+1]); n >= 0 {
				c = "\"\\\b\n\r\t\v\f"[n]
				i++
			} else if text[i+1] == 'x' && i+3 < len(text) && isHex(text[i+2]) && isHex(text[i+3]) {
				c = hexValue(text[i+2])<<4 | hexValue(text[i+3])
				i += 3
			}
		}
		dst = append(dst, c)
	}
	return dst
}

func isHex(c byte) bool { return c-'0' <= 9 || (c|0x20)-'a' < 6 }

func hexValue(c byte) byte {
	if c <= '9' {
		return c - '0'
	}
	return (c | 0x20) - 'a' + 10
}
