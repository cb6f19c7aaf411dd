package sql

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/sluicehq/sluice/internal/text/servertext"
)

const placeholder = "$@$"

// template is a query, split into tokens so that its placeholders can be filled safely.
type template struct {
	postgres bool
	tokens   []string
	// limited says that the outermost query has a clause such as LIMIT, after which nothing can be added.
	limited    bool
	positioned bool   // it has a placeholder
	counted    bool   // a placeholder is the operand of LIMIT or OFFSET
	compared   string // the column in "column > $@$", if any
}

const (
	commonTokens = `\$@\$|/\*.*?\*/|[\pL\pN_]+|->>?|>=|<[=>]|\s+|.`
	number       = `-?\d+(\.\d+)?([eE][+-]?\d+)?`
)

var (
	postgresToken = regexp.MustCompile(`(?s)--[^\n]*|[eE]'(?:[^'\\]|\\.|'')*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|\$\$.*?\$\$|` + commonTokens)
	mysqlToken    = regexp.MustCompile(`(?s)(?:--[ \t]|#)[^\n]*|'(?:[^'\\]|\\.|'')*'|"(?:[^"\\]|\\.|"")*"|` + "`(?:[^`]|``)*`|" + commonTokens)
	identifier    = regexp.MustCompile("^[\\pL_\"`]")
	isNumber      = regexp.MustCompile(`^` + number + `$`)
	isTime        = regexp.MustCompile(`^\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d(:\d\d){0,2})?)?$`)
)

func parseTemplate(text string, postgres bool) (*template, error) {
	t, lexer := &template{postgres: postgres}, mysqlToken
	if postgres {
		lexer = postgresToken
	}
	var previous [2]string // the last two tokens that are not blank, the nearest first
	depth, ended := 0, false
	for _, token := range lexer.FindAllString(text, -1) {
		word := strings.ToUpper(token)
		switch {
		case strings.TrimSpace(token) == "" || strings.HasPrefix(token, "--") || !postgres && token[0] == '#':
			t.tokens = append(t.tokens, " ")
			continue
		case len(token) > 1 && strings.HasPrefix(token, "/*"): // it may be an optimizer hint
			t.tokens = append(t.tokens, strings.ReplaceAll(token, placeholder, ""))
			continue
		case token == ";":
			ended = true
			continue
		case ended:
			return nil, errors.New("it has more than one statement; write a single SELECT")
		case token == "'" || token == `"` || token == "`" && !postgres:
			return nil, fmt.Errorf("a %s is not closed", token)
		case token == "(":
			depth++
		case token == ")":
			depth--
		case depth == 0 && previous[0] != "." && endsQuery(strings.ToUpper(previous[0]), word):
			t.limited = true
		case strings.Contains(token, placeholder):
			if token != placeholder && token[0] != '\'' && (postgres || token[0] != '"') {
				return nil, errors.New("$@$ must stand alone or in a plain string such as '$@$'")
			}
			t.positioned = true
			before := previous[0]
			if before == "(" {
				before = previous[1]
			}
			t.counted = t.counted || strings.EqualFold(before, "LIMIT") || strings.EqualFold(before, "OFFSET")
			if (previous[0] == ">" || previous[0] == ">=") && identifier.MatchString(previous[1]) && t.compared == "" {
				t.compared = unquote(previous[1])
			}
		}
		t.tokens, previous = append(t.tokens, token), [2]string{token, previous[0]}
	}
	return t, nil
}

// endsQuery reports whether two words begin a clause that follows ORDER BY.
func endsQuery(before, word string) bool {
	switch before {
	case "LIMIT", "OFFSET":
		return word == "ALL" || isNumber.MatchString(word)
	case "FETCH":
		return word == "FIRST" || word == "NEXT"
	case "FOR":
		return slices.Contains([]string{"UPDATE", "SHARE", "NO", "KEY"}, word)
	}
	return before == "LOCK" && word == "IN"
}

func unquote(name string) string { return strings.Trim(name, "\"`") }

// render fills in a position. Only a number or a time is written into the SQL; any other
// value is bound as a parameter. Those two are not bound because a parameter cannot stand
// everywhere that the plugin's users put one, as in TIMESTAMP '$@$'.
func (t *template) render(position string) (text string, args []any, err error) {
	var b strings.Builder
	numeric := isNumber.MatchString(position)
	for _, token := range t.tokens {
		switch {
		case !strings.Contains(token, placeholder):
			b.WriteString(token)
		case token == placeholder && !numeric:
			return "", nil, resultError(fmt.Sprintf("the position %q is not a number; write '$@$' in quotes, name the right column in "+
				"incremental.column.name, or set custom.query.position = count", servertext.OneLine(position)))
		case token == placeholder && position[0] == '-':
			b.WriteString(" " + position) // after a minus it would begin a comment
		case numeric || isTime.MatchString(position):
			b.WriteString(strings.ReplaceAll(token, placeholder, position))
		default:
			quote := token[:1]
			literal := strings.ReplaceAll(token[1:len(token)-1], quote+quote, quote)
			args = append(args, strings.ReplaceAll(literal, placeholder, position))
			if t.postgres {
				b.WriteString("$" + strconv.Itoa(len(args)))
			} else {
				b.WriteString("?")
			}
		}
	}
	return b.String(), args, nil
}
