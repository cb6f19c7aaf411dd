package standin

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// Sample makes a name that pattern matches, with filler for its first repetition if that
// fits. It fails for what only Java's patterns have, such as lookahead.
func Sample(pattern, filler string) (string, bool) {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return "", false
	}
	for _, filler := range []string{filler, ""} {
		s := sampler{filler: filler}
		s.write(re.Simplify())
		if name := s.name.String(); name != "" && matches(pattern, name) {
			return name, true
		}
	}
	return "", false
}

// matches is also true where the pattern cannot be read.
func matches(pattern, name string) bool {
	re, err := regexp.Compile("^(?:" + pattern + ")$")
	return err != nil || re.MatchString(name)
}

type sampler struct {
	name   strings.Builder
	filler string
}

func (s *sampler) write(re *syntax.Regexp) {
	switch re.Op {
	case syntax.OpLiteral:
		s.name.WriteString(string(re.Rune))
	case syntax.OpAnyChar, syntax.OpAnyCharNotNL:
		s.name.WriteByte('.') // as in app.log, where the dot is rarely escaped
	case syntax.OpCharClass:
		s.writeOneOf(re.Rune)
	case syntax.OpStar, syntax.OpPlus:
		if s.filler != "" && matches(re.String(), s.filler) {
			s.name.WriteString(s.filler)
			s.filler = ""
		} else if re.Op == syntax.OpPlus {
			s.write(re.Sub[0])
		}
	case syntax.OpCapture, syntax.OpAlternate:
		s.write(re.Sub[0])
	case syntax.OpConcat:
		for _, sub := range re.Sub {
			s.write(sub)
		}
	default: // matches the empty text
	}
}

// writeOneOf takes the ranges of a character class, as pairs.
func (s *sampler) writeOneOf(ranges []rune) {
	for _, r := range append([]rune("a1"), ranges...) {
		for pair := range slices.Chunk(ranges, 2) {
			if r > ' ' && pair[0] <= r && r <= pair[1] {
				s.name.WriteRune(r)
				return
			}
		}
	}
}
