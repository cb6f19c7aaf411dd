package agent

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
)

// stagingLosses keeps what each sink has lost on the way to S3, also after the sink is
// changed or removed.
type stagingLosses struct {
	bySink sync.Map // name → *api.Losses
}

func (s *stagingLosses) of(sink string) *api.Losses {
	losses, _ := s.bySink.LoadOrStore(sink, new(api.Losses))
	return losses.(*api.Losses)
}

// counts leaves out the sinks that have lost nothing.
func (s *stagingLosses) counts() stagedEvents {
	counts := stagedEvents{}
	for sink, losses := range s.bySink.Range {
		if events := losses.(*api.Losses).Events(); events > 0 {
			counts[sink.(string)] = events
		}
	}
	return counts
}

func describeLoss(events int64) string {
	return fmt.Sprintf("%d events count as lost: their files were deleted or cut short before they reached S3; the log has the details", events)
}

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
