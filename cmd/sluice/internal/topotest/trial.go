package topotest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/verdict"
)

// trialRounds is how many events of each key the trial run sends, to see that they go the same way.
const trialRounds = 4

// trial sends events without faults, to learn where each must arrive.
func (r *faultRun) trial(ctx context.Context) error {
	l := r.test.Load
	classes, count := 1, trialRounds
	if r.history.Route.Conditional() {
		classes, count = l.Keys, l.Keys*trialRounds
		if strings.Contains(l.Body+strings.Join(slices.Collect(maps.Values(l.Headers)), " "), "{{seq}}") {
			classes, count = period(l), period(l) // any event may go its own way
		}
	}
	events := make([]testfile.Event, count)
	for n := range events {
		events[n] = generate(l, verdict.Trial, n, period(l), time.Now())
	}
	if err := r.entry.Check(events[0]); err != nil {
		return harness.Problems{{Pos: l.Pos, Message: err.Error()}}
	}
	state, err := r.sendTrial(ctx, events)
	if err != nil {
		return err
	}
	observed, err := r.observe(ctx, true)
	if err != nil {
		return err
	}
	if err := r.noneDiscarded(ctx); err != nil {
		return err
	}
	r.history.Classes, err = verdict.Learn(r.history.Route, observed, events, classes, len(l.Arrives) > 0)
	switch null := r.history.Route.NullSinks(); {
	case len(null) > 0 && (errors.Is(err, verdict.ErrNothingArrives) || errors.Is(err, verdict.ErrMissed)):
		return harness.Problems{{Pos: l.Pos, Message: fmt.Sprintf("%v; what null %s takes is not delivered", err, null[0]),
			Hint: "test with the sink that production has, and a load that reaches it"}}
	case errors.Is(err, verdict.ErrNothingArrives):
		return harness.Problems{{Pos: l.Pos, Message: err.Error() + ": " + whereabouts(state, observed),
			Hint: `give the load a "body" and "headers" like those of real events, with {{id}} in a part that the topology keeps`}}
	case errors.Is(err, verdict.ErrMissed):
		return harness.Problems{{Pos: l.Pos, Message: err.Error(),
			Hint: `give the load a "body" and "headers" that your interceptors and selectors send there, or take it out of "sinks" or "topics"`}}
	case err != nil:
		return harness.Problems{{Pos: l.Pos, Message: err.Error(),
			Hint: "let the way of an event depend only on {{key}}, {{seq}} and constant text in the load's body and headers"}}
	}
	return nil
}

// noneDiscarded refuses a trial run in which discarded dead letters would pass for filtered events.
func (r *faultRun) noneDiscarded(ctx context.Context) error {
	discards, err := r.Discards(ctx)
	if err != nil || len(discards) == 0 {
		return err
	}
	return harness.Problems{{Pos: r.test.Load.Pos, Message: "even without faults, " + strings.Join(discards, "; "), Hint: discardHint}}
}

const discardHint = "raise deadLetter.maxBytes, or set deadLetter.whenFull = block"

// sendTrial returns when the events have passed through the topology.
func (r *faultRun) sendTrial(ctx context.Context, events []testfile.Event) (*harness.State, error) {
	if _, err := r.observe(ctx, false); err != nil { // subscribes to topics
		return nil, err
	}
	sent := map[*standin.Source]int64{}
	done := 0
	for batch := range slices.Chunk(events, r.entry.Batch) {
		r.progress.set(fmt.Sprintf("trial run without faults, %d of %d sent", done, len(events)))
		done += len(batch)
		if err := r.entry.SendAll(ctx, batch, r.test.Timeout); err != nil {
			return nil, err
		}
		for _, source := range r.entry.Sources {
			sent[source] += int64(len(batch))
			if source.Acknowledges {
				continue
			}
			// Nothing else keeps a sender of datagrams from overrunning the source.
			if _, _, err := r.Wait(ctx, time.Second, func(s *harness.State) bool { return s.Taken(source) >= sent[source] }); err != nil {
				return nil, err
			}
		}
	}
	state, settled, err := settle(ctx, r.Harness, r.test.Timeout, sent, func() bool {
		// A source that joins lines counts fewer events than were sent.
		observed, err := r.observe(ctx, false)
		if err != nil {
			return false
		}
		_, err = verdict.Learn(r.history.Route, observed, events, len(events), true)
		return err == nil
	})
	if err == nil && !settled {
		err = fmt.Errorf("even without faults, %d events did not pass through within %s: %s", len(events), r.test.Timeout, describeWait(ctx, r.Harness, state, sent))
	}
	return state, err
}

// whereabouts says what became of events that did not arrive.
func whereabouts(s *harness.State, o *verdict.Observed) string {
	var places []string
	for _, n := range s.Nodes {
		for _, a := range n.Agents {
			for _, source := range a.Sources {
				for _, rule := range slices.Sorted(maps.Keys(source.Dropped)) {
					if source.Dropped[rule] > 0 {
						places = append(places, fmt.Sprintf("%s of source %s.%s dropped %d", rule, a.Name, source.Name, source.Dropped[rule]))
					}
				}
			}
		}
	}
	for _, queue := range slices.Sorted(maps.Keys(o.DeadLetters)) {
		places = append(places, fmt.Sprintf("%d became dead letters of %s", len(o.DeadLetters[queue]), queue))
	}
	if len(places) == 0 {
		return "what arrives has no {{id}}, or arrives only by an optional channel"
	}
	return strings.Join(places, ", ")
}
