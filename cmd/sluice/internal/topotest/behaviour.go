package topotest

import (
	"context"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/match"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
)

// runBehaviour sends the given events, and compares what arrives with what is expected.
func runBehaviour(ctx context.Context, h *harness.Harness, test *testfile.Test, result *report.Test) error {
	sent, err := give(ctx, h, test)
	if err != nil {
		return err
	}
	if _, err := compare(ctx, h, test); err != nil { // subscribes to topics
		return err
	}
	state, settled, err := settle(ctx, h, test.Timeout, sent, func() bool {
		failures, err := compare(ctx, h, test)
		return err == nil && len(failures) == 0
	})
	if err != nil {
		return err
	}
	if result.Failures, err = compare(ctx, h, test); err != nil {
		return err
	}
	discards, err := h.Discards(ctx)
	if err != nil {
		return err
	}
	for _, text := range discards { // or they would satisfy any events: []
		result.Failures = append(result.Failures, report.Failure{File: test.Pos.File, Line: test.Pos.Line, Message: text, Fix: discardHint})
	}
	switch {
	case len(result.Failures) > 0:
		if result.Status = report.Failed; !settled {
			result.Failures[0].Why = "after " + test.Timeout.String() + ", " + describeWait(ctx, h, state, sent)
		}
	case !settled: // more may come, or nothing was read at all
		return harness.Problems{{Pos: test.Pos, Hint: `raise "timeout" if the machine is slow`,
			Message: "the events did not pass through within " + test.Timeout.String() + ": " + describeWait(ctx, h, state, sent)}}
	default:
		result.Status = report.Passed
	}
	return nil
}

// give sends the inputs in order, and returns how many events each source must read.
func give(ctx context.Context, h *harness.Harness, test *testfile.Test) (map[*standin.Source]int64, error) {
	entries := make([]*harness.Entry, len(test.Given))
	var problems harness.Problems
	for i, input := range test.Given {
		var err error
		if entries[i], err = h.Entry(input.To); err != nil {
			return nil, harness.Problems{{Pos: input.Pos, Message: err.Error()}}
		}
		for _, e := range input.Events {
			if err := entries[i].Check(e); err != nil {
				problems = append(problems, harness.Problem{Pos: e.Pos, Message: err.Error()})
			}
		}
	}
	if len(problems) > 0 {
		return nil, problems
	}
	sent := map[*standin.Source]int64{}
	for i, input := range test.Given {
		if i > 0 && input.To != test.Given[i-1].To { // or events from two sources would race
			if _, _, err := settle(ctx, h, test.Timeout, sent, func() bool { return true }); err != nil {
				return nil, err
			}
		}
		if err := entries[i].SendAll(ctx, input.Events, test.Timeout); err != nil {
			return nil, harness.Problems{{Pos: input.Pos, Message: err.Error()}}
		}
		for _, source := range entries[i].Sources {
			sent[source] += int64(len(input.Events))
		}
	}
	return sent, nil
}

func compare(ctx context.Context, h *harness.Harness, test *testfile.Test) (failures []report.Failure, err error) {
	for _, want := range test.Expect {
		var got []match.Event
		for _, at := range want.Places() {
			events, err := arrivedAt(ctx, h, at)
			if err != nil {
				return nil, err
			}
			got = append(got, events...)
		}
		if m := match.Compare(want, got); m != nil {
			failures = append(failures, report.Failure{File: want.Pos.File, Line: want.Pos.Line, Message: m.Message, Diff: m.Diff, Fix: m.Fix})
		}
	}
	return failures, nil
}

func arrivedAt(ctx context.Context, h *harness.Harness, at testfile.Endpoint) (got []match.Event, err error) {
	if at.Kind == testfile.DeadLetters {
		letters, err := h.DeadLetters(ctx)
		for _, l := range letters[at.ID()] {
			got = append(got, match.Event{Body: h.Decoded(ctx, string(l.Body)), Headers: l.Headers, Code: l.Code, Reason: l.Reason})
		}
		return got, err
	}
	arrivals, err := h.Arrivals(at)
	for _, a := range arrivals {
		e := match.Event{Body: h.Decoded(ctx, a.Body), Headers: a.Headers, Path: a.Path, Topic: a.Topic}
		if a.Key != "" {
			e.Key = new(h.Decoded(ctx, a.Key))
		}
		got = append(got, e)
	}
	return got, err
}

// headerSinks names the sinks at which the test looks at headers.
func headerSinks(test *testfile.Test) (names []string) {
	for _, output := range test.Expect {
		for _, e := range output.Events {
			if output.At.Kind == testfile.Sink && len(e.Headers)+len(e.Absent) > 0 {
				for _, at := range output.Places() {
					names = append(names, at.Agent+"."+at.Name)
				}
				break
			}
		}
	}
	return names
}
