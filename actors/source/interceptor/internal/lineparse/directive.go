package lineparse

import (
	"errors"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// arguments splits a directive of nginx or Apache into its words, without their quotes. It ends
// at a semicolon.
func arguments(directive string) (words []string, err error) {
	for rest := directive; ; {
		rest = strings.TrimLeft(rest, " \t\r\n")
		switch {
		case rest == "":
			return words, nil
		case rest[0] == '#' || strings.HasPrefix(rest, "\\\n"):
			_, rest, _ = strings.Cut(rest, "\n")
		case rest[0] == ';':
			if more, err := arguments(strings.TrimLeft(rest, "; \t\r\n")); err != nil || len(more) > 0 {
				return nil, errors.New("text follows the semicolon; paste one directive")
			}
			return words, nil
		case rest[0] == '"' || rest[0] == '\'':
			end := index([]byte(rest), 1, []byte(rest[:1]), true)
			if end < 0 {
				return nil, errors.New("a quote is not closed; paste the whole directive")
			}
			words = append(words, configEscapes.Replace(rest[1:end]))
			rest = rest[end+1:]
		default:
			end := strings.IndexAny(rest+" ", " \t\r\n;")
			words = append(words, configEscapes.Replace(rest[:end]))
			rest = rest[end:]
		}
	}
}

// configEscapes undoes the escapes of both servers' configuration files.
var configEscapes = strings.NewReplacer(`\"`, `"`, `\'`, `'`, `\\`, `\`, `\t`, "\t", `\n`, "\n", `\r`, "\r", "\\\n", "")

// isDirective reports whether the first word of pattern is name.
func isDirective(pattern, name string) bool {
	words := strings.Fields(pattern)
	return len(words) > 0 && strings.EqualFold(words[0], name)
}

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
