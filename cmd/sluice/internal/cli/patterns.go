package cli

import (
	"errors"
	"regexp"
	"strings"

	"github.com/spf13/cobra"
)

var (
	// patternToken matches one part of a regular expression in which a comma separates nothing:
	// \Q...\E, an escape, a character class or a repetition. Otherwise it matches one character.
	patternToken = regexp.MustCompile(`(?s)^(?:\\Q.*?\\E|\\.|\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]|\{\d+,\d*\}|.)`)
	// quotedField matches a CSV field in quotes, and the comma after it.
	quotedField = regexp.MustCompile(`^"((?:[^"]|"")*)"(,|$)`)
)

// SplitPatterns splits a list of regular expressions at the commas that are part of none.
func SplitPatterns(list string) (patterns []string) {
	for more := true; more; {
		var pattern string
		pattern, list, more = cutPattern(list, true)
		patterns = append(patterns, pattern)
	}
	return patterns
}

// CommasAsAlternatives reads a comma as Kafka's tools do, as "|", unless it has another meaning.
func CommasAsAlternatives(expression string) string {
	first, rest, more := cutPattern(expression, false)
	if !more {
		return first
	}
	return first + "|" + CommasAsAlternatives(rest)
}

// cutPattern is strings.Cut for the first separating comma. keepGroups skips those in parentheses.
func cutPattern(list string, keepGroups bool) (pattern, rest string, more bool) {
	depth := 0
	for at := 0; at < len(list); {
		token := patternToken.FindString(list[at:])
		switch {
		case token == "(" && keepGroups:
			depth++
		case token == ")" && depth > 0:
			depth--
		case token == "," && depth == 0:
			return list[:at], list[at+1:], true
		}
		at += len(token)
	}
	return list, "", false
}

// WithPatterns adds a repeatable flag for a list of regular expressions. Each may be quoted as in CSV.
func WithPatterns(cmd *cobra.Command, patterns *[]string, name, usage string) {
	cmd.Flags().Var((*patternList)(patterns), name, usage)
}

type patternList []string

func (l *patternList) Set(list string) error {
	list = strings.Trim(list, "\r\n")
	for more := list != ""; more; {
		var pattern string
		switch quoted := quotedField.FindStringSubmatch(list); {
		case quoted != nil:
			pattern = strings.ReplaceAll(quoted[1], `""`, `"`)
			list, more = list[len(quoted[0]):], quoted[2] != ""
		case list != "" && list[0] == '"':
			return errors.New("a quoted pattern needs a closing quote, then a comma or the end")
		default:
			pattern, list, more = cutPattern(list, true)
		}
		if strings.Contains(pattern, "\n") {
			return errors.New("separate the patterns with commas, not with line breaks")
		}
		*l = append(*l, pattern)
	}
	return nil
}

func (l *patternList) String() string { return strings.Join(*l, ",") }

// Type is that of pflag's own lists, which help and completion know.
func (*patternList) Type() string { return "stringSlice" }
