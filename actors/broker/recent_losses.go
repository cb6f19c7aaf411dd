package broker

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/text/plural"
)

// lossWarningLasts lets the next working day see what has happened in the night.
const lossWarningLasts = 24 * time.Hour

// recentLosses are the partitions that this run of the node has come to lead with a log that may lack committed records.
type recentLosses struct {
	mu sync.Mutex
	at map[partition.ID]time.Time
}

func (l *recentLosses) add(id partition.ID, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.at == nil {
		l.at = map[partition.ID]time.Time{}
	}
	l.at[id] = now
}

// warnings has at most one.
func (l *recentLosses) warnings(now time.Time) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.at, func(_ partition.ID, at time.Time) bool { return now.Sub(at) > lossWarningLasts })
	if len(l.at) == 0 {
		return nil
	}
	var names []string
	for id := range l.at {
		names = append(names, id.String())
	}
	slices.Sort(names)
	return []string{fmt.Sprintf("%s (%s) had no other replica, and may lack acknowledged records: the node started on an empty data directory, or not on its latest one. "+
		"If that was a mistake, see docs/operate/node-failures.md#copies-of-a-data-directory",
		plural.Count(len(names), "partition"), plural.Some(names, namedReplicas))}
}
