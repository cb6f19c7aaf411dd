package redact

import (
	"regexp"
	"strings"
)

const (
	// lineMax is how much of a line is looked at, and shown.
	lineMax = 8 << 10
	// lookBack bounds the search for the key that a line belongs to.
	lookBack = 200
)

var (
	// secretKey matches up to the value of a key that names a secret: a line's first key,
	// which a blank may end and a comment mark precede; a later one, as in YAML's {…} or a
	// JAAS entry; or an option of a command, such as curl's -u and mysql's -p.
	secretKey = regexp.MustCompile(`(?i)^\s*(?:[#!]\s*)?[^=:\s]*(?:` + secretName.String() + `)[^=:\s]*\s*(?:[=:\s]\s*|$)` +
		`|(?:^|[\s{,"'])(?:[\w.-]*(?:` + secretName.String() + `)[\w.-]*|user_[\w.@-]+)["']?\s*[=:]\s*` +
		`|\bcommand["']?\s*[=:].*?\s(?:(?:--?[\w-]*(?:` + secretWords + `)|-u|--user)[\s=]+|-p\s*)`)
	keyBody   = regexp.MustCompile(`^\s*[A-Za-z0-9+/]{60,76}={0,2}\s*\\?$`)
	reference = regexp.MustCompile(`\$\{([^${}:]+)[:}]`)
	firstKey  = regexp.MustCompile(`^\s*([^=:\s]+)\s*[=:\s]\s*`)
)

// Source is the lines of a properties or YAML file, to be quoted in errors.
type Source struct {
	lines []string
	// indirect are the keys that secrets refer to, as in password = ${shared}.
	indirect map[string]bool
	// inSinks says of each line whether it is below the YAML key sinks.
	inSinks []bool
	// shown caches Line: one long line can have thousands of errors.
	shown map[int]string
}

// NewSource takes the lines without their ends.
func NewSource(lines []string) Source {
	s := Source{lines, map[string]bool{}, linesInSinks(lines), map[int]string{}}
	for n, line := range lines {
		if !strings.Contains(line, "${") {
			continue
		}
		if at, ok := s.secretAt(n + 1); ok {
			for _, m := range reference.FindAllStringSubmatch(s.raw(n + 1)[at:], -1) {
				s.indirect[m[1]] = true
			}
		}
	}
	return s
}

// Len is the number of lines.
func (s Source) Len() int { return len(s.lines) }

// Line returns line n, from 1, without its secrets and the paths of its HTTP URLs.
func (s Source) Line(n int) string {
	line, cached := s.shown[n]
	if !cached {
		line = Paths(s.WithoutSecrets(n))
		s.shown[n] = line
	}
	return line
}

// WithoutSecrets is Line with the paths.
func (s Source) WithoutSecrets(n int) string {
	line := s.raw(n)
	at, secret := s.secretAt(n)
	if s.continuesSecret(n) || keyBody.MatchString(line) {
		at, secret = indentation(line), true
	}
	if !secret || at == len(line) {
		return Text(line)
	}
	return Text(line[:at]) + Mask
}

func (s Source) raw(n int) string { return s.lines[n-1][:min(len(s.lines[n-1]), lineMax)] }

// secretAt is where the value of the first secret in line n begins.
func (s Source) secretAt(n int) (int, bool) {
	line := s.raw(n)
	if m := firstKey.FindStringSubmatch(line); m != nil && s.indirect[m[1]] {
		return len(m[0]), true
	}
	at, found := s.sinkHeaderAt(n)
	if m := secretKey.FindStringIndex(line); m != nil && (!found || m[1] < at) {
		return m[1], true
	}
	return at, found
}

// continuesSecret reports whether line n is more of an earlier line's secret: after a
// backslash in a properties file, or indented below it in YAML.
func (s Source) continuesSecret(n int) bool {
	joined, depth := true, indentation(s.raw(n))
	for above := n - 1; above >= max(1, n-lookBack) && (joined || depth > 0); above-- {
		line := s.lines[above-1]
		joined = joined && (len(line)-len(strings.TrimRight(line, `\`)))%2 == 1
		parent := strings.TrimSpace(line) != "" && indentation(line) < depth
		if parent {
			depth = indentation(line)
		}
		if joined || parent {
			if _, secret := s.secretAt(above); secret {
				return true
			}
		}
	}
	return false
}

func indentation(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }

// The headers of a sink are secrets, and those of a source or an interceptor are not.
// In YAML only the enclosing key tells them apart.
var (
	sinkHeaderKey = regexp.MustCompile(sinkHeader.String() + `\s*(?:[=:\s]\s*|$)`)
	sinksKey      = regexp.MustCompile(`(?:^|[\s{,"'])sinks?["']?\s*:`)
	headersKey    = regexp.MustCompile(`(?i)(?:^|[\s{,"'#])headers?(?:\.[^=:\s]+)?["']?\s*:\s*`)
)

// linesInSinks reports of each line whether it has the key sinks, or is indented below it.
func linesInSinks(lines []string) []bool {
	in := make([]bool, len(lines))
	depth := -1 // of the key
	for n, line := range lines {
		line = line[:min(len(line), lineMax)]
		text := strings.TrimSpace(line)
		if text != "" && text[0] != '#' && indentation(line) <= depth {
			depth = -1
		}
		if depth < 0 && strings.Contains(text, "sink") && sinksKey.MatchString(line) {
			depth = indentation(line)
		}
		in[n] = depth >= 0
	}
	return in
}

// sinkHeaderAt is where the value of a sink's header, or of all its headers, begins in line n.
func (s Source) sinkHeaderAt(n int) (int, bool) {
	m := sinkHeaderKey.FindStringIndex(s.raw(n))
	if m == nil && s.inSinks[n-1] {
		m = headersKey.FindStringIndex(s.raw(n))
	}
	if m == nil {
		return 0, false
	}
	return m[1], true
}
