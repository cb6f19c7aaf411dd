package redact

import (
	"regexp"
	"strings"
	"unicode"
)

var (
	// httpURL has all that follows the host of an HTTP URL in group 1. A final comma or bracket
	// belongs to the list that the URL stands in.
	httpURL = regexp.MustCompile(`(?i)\bhttps?\\?://[^\s/?#"']*[/?]([^\s"']*[^\s"',}\]]\}?)`)
	// longWord is a part of a path that may be a token.
	longWord = regexp.MustCompile(`[\w:-]{20,}`)
	longHex  = regexp.MustCompile(`^[0-9a-fA-F]{32,}$`)
)

// Paths hides the path and the query of each HTTP URL in a setting. Webhooks have their token
// there, and no form tells a token from a name.
func Paths(text string) string {
	return replaceInURLs(text, func(rest string) string {
		if strings.HasSuffix(rest, "}") && !strings.Contains(rest, "{") { // it ends a mapping of YAML
			return Mask + "}"
		}
		return Mask
	})
}

// hideTokensInPaths hides only what looks generated, so that an error still names its file or table.
func hideTokensInPaths(text string) string {
	return replaceInURLs(text, func(rest string) string {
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

// replaceInURLs replaces what follows the host of each HTTP URL.
func replaceInURLs(text string, with func(rest string) string) string {
	var out []byte
	end := 0
	for _, m := range httpURL.FindAllStringSubmatchIndex(text, -1) {
		out = append(out, text[end:m[2]]...)
		out = append(out, with(text[m[2]:m[3]])...)
		end = m[3]
	}
	return string(out) + text[end:]
}
