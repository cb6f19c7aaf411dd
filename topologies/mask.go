package topologies

import (
	"strings"

	"github.com/sluicehq/sluice/topologies/internal/redact"
)

// MaskFile returns a properties or YAML file with the same number of lines, and *** in the place
// of the secrets that it can recognise. Very long lines are cut.
func MaskFile(text string) string {
	source := redact.NewSource(splitLines([]byte(text)))
	lines := make([]string, source.Len())
	for i := range lines {
		lines[i] = source.Line(i + 1)
	}
	return strings.Join(lines, "\n")
}
