package lineparse

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/sluicehq/sluice/actors/source/interceptor/internal/grokpatterns"
)

const (
	// expandedMax bounds the bytes of a grok pattern with all its definitions put in.
	expandedMax = 256 << 10
	// nestingMax bounds how deeply definitions use each other.
	nestingMax = 64
)

// expander rewrites a pattern for the Java engine. It puts in grok's definitions, and numbers the
// named groups: Java allows neither _ nor . in a name, nor one name twice.
type expander struct {
	config   *config
	isGrok   bool
	captures []*capture
	size     int
	using    []string // the definitions being expanded
	// errProperty is the property that the last error is about.
	errProperty string
}

func newExpander(c *config, isGrok bool) *expander {
	return &expander{config: c, isGrok: isGrok, errProperty: "pattern"}
}

func groupName(i int) string { return fmt.Sprint("g", i) }

var (
	grokReference = regexp.MustCompile(`^%\{(\w+)(?::([^:{}]+)(?::(\w+))?)?\}`)
	namedGroup    = regexp.MustCompile(`^\(\?(?:P?<([^=!>][^>]*)>|'([^']+)')`)
	backReference = regexp.MustCompile(`^\\k<([^>]+)>`)
	posixClass    = regexp.MustCompile(`^\[:(alnum|alpha|blank|cntrl|digit|graph|lower|print|punct|space|upper|xdigit):\]`)
	repetition    = regexp.MustCompile(`^\{\d+(?:,\d*)?\}`)
	escape        = regexp.MustCompile(`^(?s:\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\.)`)
	// digitsOnly matches the rest of a group that takes nothing but digits, signs and points.
	digitsOnly = regexp.MustCompile(`^(?:\\[d.+-]|0-9|1-9|\[(?:\\[d.+-]|[-+.0-9])+\]|\(\?:\\\.(?:\\d|\[0-9\])[+*]\)|\{[\d,]+\}|[-+*?|0-9])+\)`)
)

// expand rewrites text, which is the value of property, or a standard pattern that it uses.
func (x *expander) expand(property, text string, standard bool) (string, error) {
	// masked is text without grok's additions and of the same length, so that the engine's error
	// has the right position.
	var out, masked strings.Builder
	classes := 0
	// A YAML block ends with a line break, and a line has none at its end.
	for rest := strings.TrimRight(text, "\r\n"); rest != ""; {
		piece, n, err := x.next(property, rest, standard, &classes)
		if err != nil {
			return "", err
		}
		x.size += n
		if x.size > expandedMax {
			return "", x.errorIn("pattern", fmt.Errorf("with its definitions the pattern is longer than %d KiB; use fewer of them", expandedMax>>10))
		}
		out.WriteString(piece)
		masked.WriteString(mask(rest[:n], piece))
		rest = rest[n:]
	}
	if !standard {
		if _, err := x.config.env.Regex(masked.String()); err != nil {
			return "", x.errorIn(property, fmt.Errorf("%w; correct the pattern, and try it with sluice parse", withoutPattern(err)))
		}
	}
	return out.String(), nil
}

func mask(written, piece string) string {
	filler := strings.Repeat("x", utf8.RuneCountInString(written))
	switch {
	case written == piece:
		return written
	case written[0] == '(':
		return "(" + filler[1:]
	}
	return filler
}

func (x *expander) errorIn(property string, err error) error {
	x.errProperty = property
	return err
}

// next rewrites the first n bytes of rest. classes counts the open character classes.
func (x *expander) next(property, rest string, standard bool, classes *int) (piece string, n int, err error) {
	switch c := rest[0]; {
	case c == '\\':
		if m := backReference.FindStringSubmatch(rest); m != nil {
			i := slices.IndexFunc(x.captures, func(c *capture) bool { return c.name == dotted(m[1]) })
			if i < 0 {
				return "", 0, x.errorIn(property, fmt.Errorf("%s refers to no earlier group; correct the name", m[0]))
			}
			return `\k<` + groupName(i) + ">", len(m[0]), nil
		}
		n = max(1, len(escape.FindString(rest)))
		return rest[:n], n, nil
	case c == '[':
		if m := posixClass.FindStringSubmatch(rest); m != nil && *classes > 0 {
			name := strings.ToUpper(m[1][:1]) + m[1][1:]
			return `\p{` + strings.Replace(name, "Xd", "XD", 1) + "}", len(m[0]), nil
		}
		if standard && *classes > 0 { // these are written for RE2, which has no class within a class
			return `\[`, 1, nil
		}
		*classes++
		n = len(rest) - len(strings.TrimPrefix(strings.TrimPrefix(rest[1:], "^"), "]"))
		return rest[:n], n, nil
	case c == ']' && *classes > 0:
		*classes--
	case *classes > 0:
	case c == '%' && x.isGrok && strings.HasPrefix(rest, "%{"):
		return x.reference(property, rest, standard)
	case c == '{' && !repetition.MatchString(rest): // a literal to all engines but Java's
		return `\{`, 1, nil
	case c == '(':
		if m := namedGroup.FindStringSubmatch(rest); m != nil {
			typ := typeString
			if !standard && digitsOnly.MatchString(rest[len(m[0]):]) {
				typ = typeAuto
			}
			return x.open(m[1]+m[2], typ), len(m[0]), nil
		}
		if standard && !strings.HasPrefix(rest, "(?") {
			return "(?:", 1, nil
		}
	}
	return rest[:1], 1, nil
}

// open adds a field, and returns the start of its group.
func (x *expander) open(name string, typ valueType) string {
	x.captures = append(x.captures, &capture{field: field{name: dotted(name), typ: typ}})
	return "(?<" + groupName(len(x.captures)-1) + ">"
}

// dotted turns Logstash's [a][b] into a.b.
func dotted(name string) string {
	if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		return strings.ReplaceAll(name[1:len(name)-1], "][", ".")
	}
	return name
}

// reference expands the %{NAME:field:type} at the start of rest.
func (x *expander) reference(property, rest string, standard bool) (piece string, n int, err error) {
	m := grokReference.FindStringSubmatch(rest)
	if m == nil {
		return "", 0, x.errorIn(property, fmt.Errorf("%.30q is no grok reference; write %%{PATTERN}, %%{PATTERN:field} or %%{PATTERN:field:type}", rest))
	}
	name, fieldName, typeName := m[1], m[2], m[3]
	if slices.Contains(x.using, name) || len(x.using) == nestingMax {
		return "", 0, x.errorIn(property, fmt.Errorf("%s uses itself, or definitions nest more than %d deep; remove a reference", name, nestingMax))
	}
	piece = "(?:"
	if fieldName != "" {
		typ := impliedType(name, standard)
		if typeName != "" {
			if typ, err = typeNamed(typeName); err != nil {
				return "", 0, x.errorIn(property, fmt.Errorf("%s: %w", m[0], err))
			}
		}
		piece = x.open(fieldName, typ)
	}
	definition, isStandard := grokpatterns.Standard()[name]
	if own := "definitions." + name; x.config.Has(own) {
		property, definition, isStandard = own, x.config.String(own), false
	} else if !isStandard {
		return "", 0, x.errorIn(property, unknownPattern(name))
	}
	x.using = append(x.using, name)
	inner, err := x.expand(property, definition, isStandard)
	x.using = x.using[:len(x.using)-1]
	return piece + inner + ")", len(m[0]), err
}
