//go:build long

package dlq

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
)

func TestOnlyLettersThatASinkHasAnsweredForLeaveTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries := 0
		to := &topicSinkTarget{queue: deadletter.Open(filepath.Join(t.TempDir(), "k1.jsonl"), nil)}
		to.deliver = func(_ context.Context, letters []deadletter.Letter) (outcomes []deadletter.Outcome, _ error) {
			if tries++; tries < 3 {
				return nil, errNoSink
			}
			for _, l := range letters {
				outcomes = append(outcomes, deadletter.Outcome{Status: deadletter.Status(l.ID), Reason: "secret"})
			}
			return outcomes, nil
		}
		stay, err := to.send(t.Context(), []deadletter.Letter{{ID: "delivered"}, {ID: ""}, {ID: "duplicate"}, {ID: "failed"}})
		if !errors.Is(err, errPending) || !slices.Equal(stay, []bool{false, true, false, false}) {
			t.Errorf("send: %v, %v; want only the pending letter to stay", stay, err)
		}
		job := admin.DeadLetterJob{Done: 3}
		to.report(&job)
		stats, _ := to.queue.Stats()
		if job.Done != 2 || job.Duplicates != 1 || job.Skipped != 1 || stats.Returned != 1 || strings.Contains(job.SkipReason, "secret") {
			t.Errorf("the job is %+v, and %d letters came back", job, stats.Returned)
		}
	})
}
