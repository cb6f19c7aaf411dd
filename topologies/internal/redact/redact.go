// Package redact hides secrets in messages, and in the lines of files that errors quote.
package redact

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"unicode"
)

// A URL here is as users write it: a secret may hold an unescaped slash or @, and a
// properties file may have a backslash before a colon.
var (
	// A bucket has no port, so whatever follows a colon is secret, even if the @ is cut off.
	inS3 = regexp.MustCompile(`(?i)(\bs3[an]?\\?://)[^\s/@]*:(?:[^\s@]*(?:@[^\s/@]*)*(@)|\S*)`)
	// Elsewhere host:8020/a@b has no credentials.
	inOther = regexp.MustCompile(`(://)[^\s/@:\[]*:(?:[^\s/]*|\d*[^\s/\d][^\s@]*)(@)`)
)

// URLs replaces the credentials of each URL in text with ***.
func URLs(text string) string { return Replace(text, func(string) string { return Mask }) }

// Replace replaces the credentials of each URL in text with what with returns for them.
func Replace(text string, with func(credentials string) string) string {
	var out []byte
	for {
		m := inS3.FindStringSubmatchIndex(text)
		if other := inOther.FindStringSubmatchIndex(text); m == nil || other != nil && other[3] < m[3] {
			m = other
		}
		if m == nil {
			return string(out) + text
		}
		start, end := m[3], m[1]
		if m[4] >= 0 {
			end = m[4]
		}
		out = append(append(out, text[:start]...), with(text[start:end])...)
		text = text[end:]
	}
}

const (
	// rememberedMin keeps short values, which also occur by chance, from garbling messages.
	rememberedMin = 8
	// rememberedMax bounds the list. The oldest values go first.
	rememberedMax = 1024
)

// remembered is of the process, like the environment that the values come from. Errors of
// libraries quote URLs and paths, and no type could follow a value through them.
var remembered secrets

type secrets struct {
	mu       sync.Mutex
	values   []string
	replacer *strings.Replacer // nil after a change
}

// Remember has Text hide a secret that was substituted into a value which may be shown,
// such as the path of a URL.
func Remember(secret string) {
	if len(secret) < rememberedMin {
		return
	}
	s := &remembered
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, form := range []string{secret, url.PathEscape(secret), url.QueryEscape(secret)} {
		if !slices.Contains(s.values, form) {
			s.values, s.replacer = append(s.values[max(0, len(s.values)-rememberedMax+1):], form), nil
		}
	}
}

func (s *secrets) hide(text string) string {
	s.mu.Lock()
	if s.replacer == nil {
		var pairs []string
		// Longest first, in case one secret begins with another.
		for _, v := range slices.SortedFunc(slices.Values(s.values), func(a, b string) int { return cmp.Compare(len(b), len(a)) }) {
			pairs = append(pairs, v, Mask)
		}
		s.replacer = strings.NewReplacer(pairs...)
	}
	replacer := s.replacer
	s.mu.Unlock()
	return replacer.Replace(text)
}

// Mask stands for a secret.
const Mask = "***"

// secretWords are what the names of secrets contain. The first covers common misspellings.
const secretWords = `pas+w(?:or|ro|o|r)?d|pwd|passphrase|secret|token|api[._-]?key|(?:keystore|private|account|secret)[._-]?key|authorization|user\.info`

var secretName = regexp.MustCompile(`(?i)` + secretWords + `|credential|jaas`)

// sinkHeader matches the full key of a sink's HTTP header. Credentials travel under any name.
var sinkHeader = regexp.MustCompile(`(?i)\bsinks?\.[^=:\s]+\.headers?\.[^=:\s]+`)

// IsSecret reports whether the value of a property, variable or header with this name is
// likely a secret.
func IsSecret(name string) bool { return secretName.MatchString(name) || sinkHeader.MatchString(name) }

const (
	// braced is a value in braces, as in a JDBC or ODBC URL, where }} stands for }.
	braced = `\$?\{(?:\}\}|[^}\n])*\}?`
	// enclosed is that, or quoted, also in the output of %q. What stays open runs to the end of the line.
	enclosed = `\\"(?:[^\\\n]|\\[^"\n])*(?:\\")?|"(?:[^"\\\n]|\\.)*"?|'[^'\n]*'?|` + braced + `[^\s"'&;,)}]*`
	// value otherwise ends at a blank.
	value = enclosed + `|[^\s"'&;,)]+`
	// parameter is the name of a secret in a URL's query.
	parameter = `[\w.%\[\]-]*(?:(?:` + secretWords + `|credential)[\w.%\[\]-]*|key|sig|signature|auth|pass|jwt|assertion|hmac|ticket|session_?(?:id)?)` +
		`|code|pw?|otp|sas|bearer|delegation`
)

// inText match the forms of secrets in a message. Group 1 is the secret.
var inText = []*regexp.Regexp{
	// A token in the place of a user's name.
	regexp.MustCompile(`(?i)\b(?:https?|nats|tls|wss?)\\?://([^\s/@:"]+)@`),
	// A password with a blank, which makes the URL invalid and so gets it quoted.
	regexp.MustCompile(`://([^\s/@:\[]+:[^\s\d/@"][^/@"\n]{0,128})@`),
	// Oracle's JDBC URL: jdbc:oracle:thin:NAME/PASSWORD@HOST.
	regexp.MustCompile(`(?i)\bjdbc\\?:oracle\\?:[^\s/@]+/(\S+)@`),
	// NAME:PASSWORD@HOST:PORT without a scheme. The port tells it from a Kerberos principal.
	regexp.MustCompile(`(?:^|[\s"',=])([\w.-]+:[^\s/@"]+)@[\w.\[\]:-]+:\d`),
	// In a query, where only & ends a value. A properties file may escape the =, and JSON the &.
	regexp.MustCompile(`(?i)(?:[?&]|&amp;|\\u0026)(?:` + parameter + `)\\?=((?:` + braced + `|[^\s&"])+)`),
	regexp.MustCompile(`(?i)\bauthorization\\?"?\s*[:=]\s*\\?"?(?:basic|bearer|apikey|negotiate|splunk|token) +([^\s"',]+)`),
	// NAME=VALUE in a query, a flag or a JAAS entry. The name ends in the word: token.endpoint.url is no secret.
	regexp.MustCompile(`(?i)(?:` + secretWords + `|\buser_[\w.@-]+)\\?=(` + value + `)`),
	regexp.MustCompile(`PRIVATE KEY-----((?:[\s\w+/=:,\\]|-\w)+)`),
}

var (
	// braces run from the first of a line to its last, or to its end.
	braces = regexp.MustCompile(`(?:^|[^$])\{(?:.*\}|.*)`)
	// member is a secret in braces: in JSON, in YAML's flow style, or in a map that Java has printed.
	member = regexp.MustCompile(`(?i)[{,;]\s*\\?["']?[\w.-]*(?:` + secretName.String() + `)[\w.-]*\\?["']?\s*[:=]\s*(` + enclosed + `|\[[^\]\n]*\]?|[^\s,;}][^,;}\n]*)`)
)

// placeholder matches what stands for a secret in advice on how to write one.
var placeholder = regexp.MustCompile(`^\\?["']?(?:…|\.\.\.|\*\*\*|\$\{|<|(?:PASSWORD|SECRET|TOKEN|VALUE)\b|\\?["']?$)`)

// Text hides the secrets in a message: those it can recognise by their form, and those given
// to Remember. It is the last line of defence; code that knows a secret does not print it.
func Text(text string) string {
	text = remembered.hide(text)
	if !strings.ContainsAny(text, "@=:-") {
		return text
	}
	text = hideTokensInPaths(URLs(text))
	for _, form := range inText {
		text = hide(form, text)
	}
	return braces.ReplaceAllStringFunc(text, func(inside string) string { return hide(member, inside) })
}

// hide masks group 1 of each match of form.
func hide(form *regexp.Regexp, text string) string {
	var out []byte
	end := 0
	for _, m := range form.FindAllStringSubmatchIndex(text, -1) {
		secret := text[m[2]:m[3]]
		if hasDefault := strings.Contains(secret, ":-"); hasDefault || !placeholder.MatchString(secret) { // as in ${env:X:-default}
			out, end = append(append(out, text[end:m[2]]...), Mask...), m[3]
		}
	}
	return string(out) + text[end:]
}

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
