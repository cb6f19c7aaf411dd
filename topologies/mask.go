package topologies

import (
	"strings"

	"github.com/sluicehq/sluice/topologies/internal/redact"
)

// MaskFile returns a properties or YAML file with the same number of lines, and *** in the place
// of the secrets that it can recognise. Very long lines are truncated.
func MaskFile(text string) string { return maskLines(text, redact.Source.Line) }

// MaskForDigest returns a property as a stored digest may have it: without the secrets that
// could be guessed from that, but with the path of a URL, which tells two sinks apart.
func MaskForDigest(name string, v Value) string {
	return maskLines(name+" = "+v.withoutSecrets(), redact.Source.WithoutSecrets)
}

func maskLines(text string, line func(redact.Source, int) string) string {
	source := redact.NewSource(splitLines([]byte(text)))
	lines := make([]string, source.Len())
	for i := range lines {
		lines[i] = line(source, i+1)
	}
	return strings.Join(lines, "\n")
}
