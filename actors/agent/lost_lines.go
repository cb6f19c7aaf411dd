package agent

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
)

// lostLines describes the lines of tailed logs that vanished before they were delivered.
func (g *Agent) lostLines(sources map[string]sourcePart) (lost error) {
	for _, name := range slices.Sorted(maps.Keys(sources)) {
		if lines := sources[name].ref.LostLines(); lines > 0 {
			text := fmt.Sprintf("source %s.%s lost about %d lines: their files were deleted or truncated before they were delivered; the log names the files", g.name, name, lines)
			lost = errors.Join(lost, stopreport.LostError(text))
		}
	}
	return lost
}
