package redact

import (
	"regexp"
	"strings"
)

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
