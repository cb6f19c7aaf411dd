package widen

import (
	"fmt"

	"github.com/sluicehq/sluice/internal/text/plural"
)

const secondsNamedMax = 3

// MergeAdvice names a sink's second and unfilled columns, and the command that calls private.Merger.Merge. It is "" without any.
func MergeAdvice(agent, sink string, seconds []string) string {
	if len(seconds) == 0 {
		return ""
	}
	return fmt.Sprintf("values lie in a second column or in _unknown (%s), where a query by their field's name misses them; run sluice table merge %s %s %s",
		plural.Some(seconds, secondsNamedMax), agent, sink, seconds[0])
}
