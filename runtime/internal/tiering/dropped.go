package tiering

import (
	"context"
	"slices"

	"github.com/sluicehq/sluice/internal/repaired"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence"
)

// A repair leaves gaps in the middle of a log, so its last batch does not show that it has all of its backup.

func (e *env) logsByName() map[string]*persistence.Log {
	logs := map[string]*persistence.Log{}
	for _, log := range e.Disk.RaftLogs() {
		logs[log.Name()] = log
	}
	return logs
}

func droppedByRepair(log *persistence.Log) ([]repaired.Range, error) {
	if log == nil {
		return nil, nil
	}
	value, _, err := log.Get(log.StateKey(repaired.Key))
	if err != nil {
		return nil, err
	}
	loss, err := repaired.Decode(value)
	return loss.Dropped, err
}

// appendDropped adds to unused the topics whose backup in an earlier incarnation has records that a
// repair has dropped. A fork notes only the topics that found theirs before it.
func (e *env) appendDropped(ctx context.Context, unused []string, v *view, in tiered.IncarnationID) ([]string, error) {
	var q PeerRequest
	for _, t := range v.Topics() {
		for index := range int32(len(t.Partitions)) {
			q.Comparisons = append(q.Comparisons, comparison{place: place{t.ID, index}})
		}
	}
	reports, _ := e.askAll(ctx, workTimeout, q) // a take-over does not need every node
	for _, node := range reports {
		for _, c := range node.Compared {
			t, known := v.TopicByID(c.Topic)
			if !known || len(c.Dropped) == 0 || slices.Contains(unused, recordsOf(t.Name, in)) {
				continue
			}
			backup, err := e.tier.Find(ctx, c.in(t.Name, true), []tiered.IncarnationID{in})
			if err != nil {
				return nil, err
			}
			has, err := backup.HasAny(ctx, c.Dropped, c.LocalStart)
			if err != nil {
				return nil, err
			}
			if has {
				unused = append(unused, recordsOf(t.Name, in))
			}
		}
	}
	return unused, nil
}
