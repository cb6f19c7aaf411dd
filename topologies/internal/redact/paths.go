package redact

import (
	"regexp"
	"strings"
	"unicode"
)

const (
	httpScheme = `\bhttps?\\?://`
	// hostAndRest has all that follows the host in group 1. A final comma or bracket belongs to
	// the list that the URL stands in.
	hostAndRest = `[^\s/?#"']*[/?]([^\s/"'](?:[^\s"']*[^\s"',}\]])?\}?)`
)

var (
	// httpURL also finds one whose scheme is missing or mistyped, by its key.
	httpURL = regexp.MustCompile(`(?i)(?:` + httpScheme + `|\b(?:endpoint|hostNames)["']?\s*[=:]\s*["']?(?:\w*\\?:?//|\w+:/)?[\w.-])` + hostAndRest)
	// anyURL also finds HOST:PORT/PATH.
	anyURL = regexp.MustCompile(`(?i)(?:` + httpScheme + `|(?:^|[\s,"'])[\w.-]+:\d)` + hostAndRest)
	// longWord is a part of a path that may be a token.
	longWord = regexp.MustCompile(`[\w-][\w:-]{18,}[\w-]`)
	longHex  = regexp.MustCompile(`^[0-9a-fA-F]{32,}$`)
)

// Paths hides the path and the query of each HTTP URL in a setting. Webhooks have their token
// there, and no form tells a token from a name.
func Paths(text string) string {
	return replaceRest(httpURL, text, func(rest string) string {
		if strings.HasSuffix(rest, "}") && !strings.Contains(rest, "{") { // it ends a mapping of YAML
			return Mask + "}"
		}
		return Mask
	})
}

// hideTokensInPaths hides only what looks generated, so that an error still names its file or table.
func hideTokensInPaths(text string) string {
	return replaceRest(anyURL, text, func(rest string) string {
		path, _, _ := strings.Cut(rest, "?")
		hidden := longWord.ReplaceAllStringFunc(path, func(word string) string {
			if looksGenerated(word) {
				return Mask
			}
			return word
		})
		return hidden + rest[len(path):]
	})
}

func looksGenerated(word string) bool {
	has := func(class func(rune) bool) bool { return strings.ContainsFunc(word, class) }
	return has(unicode.IsUpper) && has(unicode.IsLower) && has(unicode.IsDigit) || longHex.MatchString(word)
}

// replaceRest replaces what follows the host of each match of url.
func replaceRest(url *regexp.Regexp, text string, with func(rest string) string) string {
	var out []byte
	end := 0
	for _, m := range url.FindAllStringSubmatchIndex(text, -1) {
		out = append(out, text[end:m[2]]...)
		out = append(out, with(text[m[2]:m[3]])...)
		end = m[3]
	}
	return string(out) + text[end:]
}
