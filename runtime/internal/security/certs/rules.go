package certs

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/dlclark/regexp2"
)

// matchTimeout bounds the backtracking of one rule on one subject.
const matchTimeout = time.Second

// rules are ssl.principal.mapping.rules: the first that matches a subject names the user.
type rules []rule

type rule struct {
	whole, pattern *regexp2.Regexp // nil for DEFAULT
	replacement    string
	letterCase     string // L, U or empty
}

var (
	// firstRule ignores what follows the case flag, as Kafka does.
	firstRule = regexp.MustCompile(`^(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?)[^,]*?)\s*(?:,|$)`)
	// javaOnly is syntax that regexp2 accepts with another meaning than Java's.
	javaOnly = regexp.MustCompile(`&&|\(\?<[A-Za-z]|\\[QhHvVRX]|\[:`)
)

func parseRules(text string) (rules, error) {
	var all rules
	for {
		if text = strings.TrimLeft(text, ", \t\r\n"); text == "" {
			return all, nil
		}
		m := firstRule.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("rule %d: want DEFAULT or RULE:pattern/replacement/ with an optional L or U", len(all)+1)
		}
		var r rule
		if strings.HasPrefix(text, "RULE:") {
			var err error
			if r, err = newRule(m[1], m[2], m[3]); err != nil {
				return nil, fmt.Errorf("rule %d: %w", len(all)+1, err)
			}
		}
		all, text = append(all, r), text[len(m[0]):]
	}
}

func newRule(pattern, replacement, letterCase string) (r rule, err error) {
	if javaOnly.MatchString(pattern) {
		return r, errors.New(`named groups, && and [: in classes, and \Q, \h, \v, \R and \X are not supported`)
	}
	if r.pattern, err = regexp2.Compile(pattern, regexp2.RE2); err != nil {
		return r, err
	}
	if r.whole, err = regexp2.Compile(`\A(?:`+pattern+`)\z`, regexp2.RE2); err != nil {
		return r, err
	}
	r.pattern.MatchTimeout, r.whole.MatchTimeout = matchTimeout, matchTimeout
	r.replacement, r.letterCase = replacement, letterCase
	return r, nil
}

// apply returns the user name for a subject.
func (all rules) apply(subject string) (string, error) {
	for _, r := range all {
		if r.pattern == nil {
			return subject, nil
		}
		matches, err := r.whole.MatchString(subject)
		if err != nil {
			return "", err
		}
		if matches {
			return r.rewrite(subject)
		}
	}
	return "", errors.New("no rule in ssl.principal.mapping.rules matches")
}

// rewrite is Java's String.replaceAll, followed by the change of case.
func (r rule) rewrite(subject string) (string, error) {
	name, err := r.pattern.ReplaceFunc(subject, func(m regexp2.Match) string { return expand(r.replacement, m.Groups()) }, -1, -1)
	switch r.letterCase {
	case "L":
		name = strings.ToLower(name)
	case "U":
		name = strings.ToUpper(name)
	}
	return name, err
}

// expand fills in $1 and the like. As in Java a reference takes as many digits as name a
// group, and as in Kafka one that names none stays literal.
func expand(template string, groups []regexp2.Group) string {
	var b strings.Builder
	for i := 0; i < len(template); i++ {
		if template[i] == '\\' { // firstRule lets none stand last
			i++
		} else if template[i] == '$' {
			group, end := 0, i+1
			for ; end < len(template) && template[end]-'0' <= 9 && group*10+int(template[end]-'0') < len(groups); end++ {
				group = group*10 + int(template[end]-'0')
			}
			if end > i+1 {
				b.WriteString(groups[group].String())
				i = end - 1
				continue
			}
		}
		b.WriteByte(template[i])
	}
	return b.String()
}
