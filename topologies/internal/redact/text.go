package redact

import (
	"regexp"
	"strings"
)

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
