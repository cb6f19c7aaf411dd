package topotest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/harness"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/verdict"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// loadTail is how long the load goes on at least after the last fault, to show a recovery.
const loadTail = 200 * time.Millisecond

// faultRun is one run of a fault test.
type faultRun struct {
	*harness.Harness
	test     *testfile.Test
	progress *progress
	entry    *harness.Entry
	sender   *sender
	history  verdict.History

	// up are the times at which all sources and channels were seen running.
	up []time.Duration
	// hosts are the nodes on which the route's agents have been seen.
	hosts map[string]bool
}

func runFaults(ctx context.Context, h *harness.Harness, test *testfile.Test, result *report.Test, p *progress) error {
	entry, err := h.Entry(test.Load.To)
	if err != nil {
		return harness.Problems{{Pos: test.Load.Pos, Message: err.Error()}}
	}
	r := &faultRun{Harness: h, test: test, progress: p, entry: entry, hosts: map[string]bool{}}
	r.history = verdict.History{Route: r.route(), Acknowledges: entry.Acknowledges, Keys: test.Load.Keys}
	if len(r.history.Route.Destinations) == 0 {
		return harness.Problems{{Pos: test.Load.Pos, Message: fmt.Sprintf("no sink gets the events of %s", test.Load.To), Hint: "add a sink to its channel"}}
	}
	steps, err := Schedule(test.Faults, test.Load.Duration, *result.Seed, r.targets())
	if err != nil {
		return err
	}
	if err := r.trial(ctx); err != nil {
		return err
	}
	stuck, err := r.run(ctx, steps)
	if err != nil {
		return err
	}
	observed, err := r.observe(ctx, stuck == "")
	if err != nil {
		return err
	}
	verdict.Check(result, &r.history, observed, test.Guarantees, stuck)
	result.Notes = append(result.Notes, r.missedAgents(steps)...)
	if stuck != "" {
		return nil
	}
	discards, err := r.Discards(ctx)
	for _, text := range discards {
		result.Notes = append(result.Notes, text+", which count as lost; "+discardHint)
	}
	return err
}

func (r *faultRun) route() *verdict.Route {
	only := r.test.Load.Arrives
	if len(r.entry.Sources) == 0 && len(only) == 0 { // a topic that no agent reads
		only = []testfile.Endpoint{r.test.Load.To}
	}
	return verdict.NewRoute(r.Topology, r.entry.Sources, only)
}

func (r *faultRun) targets() FaultTargets {
	t := FaultTargets{Nodes: r.NodeNames()}
	for _, stage := range r.history.Route.Stages() {
		if t.Actors = append(t.Actors, stage.Actor()); stage.Kind.Category == kinds.Sink {
			t.Sinks = append(t.Sinks, stage.Actor())
		}
	}
	return t
}

// run sends the load under the faults, and drains the topology. If that fails, stuck says why.
func (r *faultRun) run(ctx context.Context, steps []FaultStep) (stuck string, err error) {
	r.history.Start = time.Now()
	r.sender = &sender{load: r.test.Load, entry: r.entry, start: r.history.Start}
	sending, stopSending := context.WithCancel(ctx)
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		r.sender.run(sending)
	}()
	stop := func() {
		stopSending()
		<-sent
		r.history.Events = r.sender.events
	}
	defer stop()

	if err := r.inject(ctx, steps); err != nil {
		return "", err
	}
	// The load goes on until the topology runs again, or no recovery could be seen.
	state, up, err := r.watch(ctx, r.test.Timeout, (*harness.State).Up)
	if err != nil {
		return "", err
	}
	r.sender.finish(loadTail)
	if up {
		rest := max(time.Until(r.history.Start.Add(r.test.Load.Duration)), loadTail) + time.Second
		if state, up, err = r.watch(ctx, rest+r.test.Timeout, func(*harness.State) bool { return task.Closed(sent) }); err != nil {
			return "", err
		}
	}
	stop()
	r.dateRecoveries()
	if !up {
		stuck = fmt.Sprintf("%s has taken %d of %d events; %s", r.test.Load.To, r.sender.sent.Load(), r.sender.total.Load(), state.Describe())
		if r.sender.refusal != nil {
			stuck += "; the sender's last error: " + r.sender.refusal.Error()
		}
		return stuck, nil
	}
	return r.drain(ctx)
}

// inject runs the schedule, and watches the nodes meanwhile.
func (r *faultRun) inject(ctx context.Context, steps []FaultStep) error {
	group, ctx := errgroup.WithContext(ctx)
	r.history.Faults = make([]verdict.Fault, len(steps))
	var faults sync.WaitGroup
	for i, step := range steps {
		faults.Add(1)
		group.Go(func() error {
			defer faults.Done()
			return r.injectOne(ctx, step, &r.history.Faults[i])
		})
	}
	healed := make(chan struct{})
	go func() {
		faults.Wait()
		close(healed)
	}()
	group.Go(func() error {
		// Each fault is bounded, so this needs no limit of its own.
		_, _, err := r.watch(ctx, 1<<60, func(*harness.State) bool { return task.Closed(healed) })
		return err
	})
	return group.Wait()
}

func (r *faultRun) injectOne(ctx context.Context, step FaultStep, record *verdict.Fault) error {
	if !backoff.Sleep(ctx, time.Until(r.history.Start.Add(step.At))) {
		return ctx.Err()
	}
	r.progress.fault(step.Fault.String(), 1)
	defer r.progress.fault(step.Fault.String(), -1)
	done, err := r.Inject(ctx, step.Fault)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if errors.Is(err, harness.ErrUnreadable) {
		return harness.Problems{{Pos: step.Pos, Message: err.Error()}}
	}
	if step.Fault.Kind == chaos.CorruptRecord && err == nil {
		step.Fault = done.Fault
	}
	if err != nil {
		return harness.Problems{{Pos: step.Pos, Message: fmt.Sprintf("%s at %s could not be injected: %v", step.Fault, step.At, err)}}
	}
	*record = verdict.Fault{Fault: step.Fault, Start: done.Start.Sub(r.history.Start), End: done.End.Sub(r.history.Start), Killed: map[string]int64{}}
	for _, c := range done.Before.Components() {
		actor := fmt.Sprintf("agent/%s/%s/%s", c.Agent, c.Category, c.Name)
		onNode := len(step.Fault.Nodes) == 0 || slices.Contains(step.Fault.Nodes, c.Node)
		if onNode && (step.Fault.Kind == chaos.KillNode || strings.HasPrefix(actor+"/", step.Fault.Actor+"/")) {
			record.Killed[actor] += c.Held
			record.Full = record.Full || c.Full
		}
	}
	return nil
}

// watch is Wait that also keeps the evidence for the verdict, and shows progress.
func (r *faultRun) watch(ctx context.Context, timeout time.Duration, done func(*harness.State) bool) (*harness.State, bool, error) {
	stages := r.history.Route.Stages()
	return r.Wait(ctx, timeout, func(s *harness.State) bool {
		now := time.Since(r.history.Start)
		if s.Up() {
			r.up = append(r.up, now)
		}
		var discarded, held int64
		for _, c := range s.Components() {
			discarded, held = discarded+c.Discarded, held+c.Held
			if slices.ContainsFunc(stages, func(s verdict.Stage) bool { return s.Agent == c.Agent }) {
				r.hosts[c.Node] = true
			}
		}
		r.history.Discarded = max(r.history.Discarded, discarded)
		phase := fmt.Sprintf("%s of %s", now.Truncate(time.Second), r.test.Load.Duration)
		if now > r.test.Load.Duration {
			phase = fmt.Sprintf("%s, waiting for the last events", now.Truncate(time.Second))
		}
		r.progress.set(fmt.Sprintf("%s, %d sent, %d in channels", phase, r.sender.sent.Load(), held))
		return done(s)
	})
}

// dateRecoveries orders the faults as they happened, and notes when each was over.
func (r *faultRun) dateRecoveries() {
	slices.SortStableFunc(r.history.Faults, func(a, b verdict.Fault) int { return cmp.Compare(a.Start, b.Start) })
	for i := range r.history.Faults {
		f := &r.history.Faults[i]
		for _, kill := range r.history.Faults[i+1:] {
			// A node keeps its faults in memory.
			only := len(r.NodeNames()) == 1 || len(f.Nodes) == 1 && slices.Contains(kill.Nodes, f.Nodes[0])
			if kill.Kind == chaos.KillNode && !f.Kind.StopsNode() && only {
				f.End = min(f.End, kill.Start)
			}
		}
		if f.Up = f.End; f.Kind == chaos.KillNode || f.Kind == chaos.KillActor {
			if next, _ := slices.BinarySearch(r.up, f.End); next < len(r.up) {
				f.Up = r.up[next]
			}
		}
	}
}

// observe collects what has arrived. Dead letters need all nodes to answer.
func (r *faultRun) observe(ctx context.Context, deadLetters bool) (*verdict.Observed, error) {
	o := &verdict.Observed{Arrivals: map[testfile.Endpoint][]standin.Arrival{}, DeadLetters: map[string][]standin.Arrival{}}
	for _, d := range r.history.Route.Destinations {
		for _, end := range d.Ends {
			var err error
			if o.Arrivals[end], err = r.Arrivals(end); err != nil {
				return nil, fmt.Errorf("read what arrived at %s: %w", end, err)
			}
		}
	}
	if !deadLetters {
		return o, nil
	}
	queues, err := r.DeadLetters(ctx)
	for queue, letters := range queues {
		for _, l := range letters {
			o.DeadLetters[queue] = append(o.DeadLetters[queue], standin.Arrival{Time: l.Time, Body: string(l.Body), Headers: l.Headers})
		}
	}
	return o, err
}

// missedAgents warns if all faults of single nodes hit nodes on which no agent ran.
func (r *faultRun) missedAgents(steps []FaultStep) []string {
	var hit []string
	for _, s := range steps {
		if !s.Fault.Kind.TargetsActor() && !s.Fault.Kind.TargetsNetwork() && s.Fault.Kind != chaos.CorruptRecord {
			hit = append(hit, s.Fault.Nodes...)
		}
	}
	if len(hit) == 0 || len(r.hosts) == 0 || slices.ContainsFunc(hit, func(n string) bool { return r.hosts[n] }) {
		return nil
	}
	host := slices.Min(slices.Collect(maps.Keys(r.hosts)))
	return []string{fmt.Sprintf("the load passed through an agent on %s, which no node or disk fault hit; to test that, add node: %[1]s to one", host)}
}

// drain waits until nothing more can arrive. An event counts as lost only when the nodes say
// that they hold none and all that the sinks have committed can be read. If that is not so
// within the test's timeout, stuck says why.
func (r *faultRun) drain(ctx context.Context) (stuck string, err error) {
	var failure error
	state, drained, err := r.watch(ctx, r.test.Timeout, func(s *harness.State) (drained bool) {
		if s.Empty() && s.Idle >= settleShort {
			drained, failure = r.drained(ctx, s)
		}
		return drained || failure != nil
	})
	switch {
	case err != nil:
		return "", err
	case failure != nil || drained:
		return "", failure
	case !state.Empty():
		return state.Describe(), nil
	}
	if unseen, err := r.Unseen(ctx, state, false); unseen != "" || err != nil {
		return unseen, err
	}
	observed, err := r.observe(ctx, true)
	switch {
	case err != nil || r.history.Complete(observed):
		return "", err
	case state.Idle < settleLong:
		return "events were still moving a moment ago", nil
	case r.history.Route.Rereads && !r.history.ReadToTheEnd(observed):
		return "the last events are still in the file or topic that the topology reads", nil
	}
	return "", nil
}

// drained decides for a topology that holds nothing.
func (r *faultRun) drained(ctx context.Context, s *harness.State) (bool, error) {
	observed, err := r.observe(ctx, true)
	if err != nil {
		return false, err
	}
	complete := r.history.Complete(observed)
	// What waits in a file or topic is in no counter, so there only the timeout can tell.
	if !complete && (r.history.Route.Rereads || s.Idle < settleLong) {
		return false, nil
	}
	unseen, err := r.Unseen(ctx, s, !complete)
	return unseen == "", err
}
