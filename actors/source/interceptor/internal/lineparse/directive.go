package lineparse

import (
	"errors"
	"strings"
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
