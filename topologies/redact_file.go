package topologies

import (
	"strings"

	"github.com/sluicehq/sluice/topologies/internal/redact"
)

// RedactFile hides the secrets in a properties or YAML file, as the lines that errors
// quote do. Lines keep their numbers, and are cut at 8 KiB.
func RedactFile(text string) string {
	source := redact.NewSource(splitLines([]byte(text)))
	lines := make([]string, source.Len())
	for i := range lines {
		lines[i] = source.Line(i + 1)
	}
	return strings.Join(lines, "\n")
}
