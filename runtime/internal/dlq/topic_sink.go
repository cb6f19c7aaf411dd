package dlq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/runtime/admin"
)

const (
	// Each batch closes a lake's files, so batches are large.
	topicSinkLetters = 10_000
	topicSinkBytes   = 8 << 20
	// topicSinkPatience is how long a sink may take no letter. It outlasts a failover.
	topicSinkPatience = time.Minute
)

var topicSinkRetry = backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}

var errPending = errors.New("it is failing, or has yet to read their records from the topic; see sluice health and the channel's lag")

// topicSinkTarget is a sink behind a topic channel. That channel stores nothing, so letters stay in
// their queue until the sink has delivered them.
type topicSinkTarget struct {
	sink    string
	queue   *deadletter.Queue // takes those that fail again
	deliver func(context.Context, []deadletter.Letter) ([]deadletter.Outcome, error)

	// Of the letters that may be deleted, since the last report:
	duplicates int64
	returned   []deadletter.Letter
}

func (t *topicSinkTarget) String() string { return "sink " + t.sink }

func (t *topicSinkTarget) batchMax() (letters, bytes int) { return topicSinkLetters, topicSinkBytes }

func (t *topicSinkTarget) close() {}

func (t *topicSinkTarget) send(ctx context.Context, letters []deadletter.Letter) ([]bool, error) {
	pending := slices.Repeat([]bool{true}, len(letters))
	progressed := time.Now()
	for try := 0; ; try++ {
		settled, err := t.attempt(ctx, letters, pending)
		switch {
		case !slices.Contains(pending, true):
			return nil, nil
		case settled > 0:
			progressed, try = time.Now(), 0
		case time.Since(progressed) >= topicSinkPatience:
			return pending, fmt.Errorf("%s takes no letters: %w", t, cmp.Or(err, errPending))
		}
		if err := topicSinkRetry.Wait(ctx, try); err != nil {
			return pending, err
		}
	}
}

// attempt sends the pending letters, and returns how many are no longer.
func (t *topicSinkTarget) attempt(ctx context.Context, letters []deadletter.Letter, pending []bool) (settled int, _ error) {
	var sent []deadletter.Letter
	var indexes []int
	for i := range letters {
		if pending[i] {
			sent, indexes = append(sent, letters[i]), append(indexes, i)
		}
	}
	outcomes, err := t.deliver(ctx, sent)
	if err != nil {
		return 0, err
	}
	err = t.requeue(sent, outcomes)
	for n, o := range outcomes {
		if o.Status == deadletter.Duplicate {
			t.duplicates++
		}
		if o.Status == deadletter.Delivered || o.Status == deadletter.Duplicate || o.Status == deadletter.Failed && err == nil {
			pending[indexes[n]] = false
			settled++
		}
	}
	return settled, err
}

// requeue appends the letters that failed again to the queue, with their new reasons.
func (t *topicSinkTarget) requeue(sent []deadletter.Letter, outcomes []deadletter.Outcome) error {
	var again []deadletter.Letter
	for n, o := range outcomes {
		if l := sent[n]; o.Status == deadletter.Failed {
			l.Time, l.Code, l.Reason = time.Now(), o.Code, o.Reason
			l.Redrives++
			again = append(again, l)
		}
	}
	if len(again) == 0 {
		return nil
	}
	// The rewrite that removes their old lines fsyncs the new ones.
	if _, err := t.queue.Add(again); err != nil {
		return fmt.Errorf("write dead letters: %w", err)
	}
	t.returned = append(t.returned, again...)
	return nil
}

// report corrects a status that counts as done all letters that may be deleted.
func (t *topicSinkTarget) report(status *admin.DeadLetterJob) {
	status.Duplicates += t.duplicates
	for _, l := range t.returned {
		status.Done--
		// Readers see a job, and a reason may quote the event.
		noteSkipped(status, l.ID, fmt.Errorf("it failed again with the code %s; sluice dlq show says why", l.Code))
	}
	t.duplicates, t.returned = 0, nil
}
