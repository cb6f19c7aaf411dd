package agent

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/persistence/deadletter"
	"github.com/sluicehq/sluice/topologies"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
)

// Reporter says how an agent is doing, and where its events are. It changes no component, and its
// methods are safe for concurrent use.
//
// Its fields are under running.mu, not a lock of their own: the events of a channel that stops
// must pass to leftovers in one step, or a Status would count them twice or not at all.
type Reporter struct {
	env     *scope
	running *Components
	staging *staging
	started time.Time

	renaming bool // see Agent.StopForRename
	// leftovers stand for channels and row files that have no running component. The events that they
	// hold or have lost keep their place in the ledger.
	leftovers []ChannelStatus

	// emptying is held while memory channels become dead letters, so that the process does not exit
	// before those are written. It is taken after Agent.changing and before running.mu.
	emptying sync.Mutex
	// leftBehind is the outcome of the stop. expectStop sets a provisional one under running.mu;
	// the final one is set under emptying, and then emptied is closed.
	leftBehind error
	emptied    chan struct{}
	// emptiedBy is until when LeftBehind waits for the final one; zero: it does not.
	emptiedBy time.Time
}

// Status is how the agent is now. A channel that does not answer in time shows
// the counts that it last published.
func (r *Reporter) Status() Status {
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	s := Status{Name: r.env.name, Topology: r.env.Topology, State: Running, Started: r.started, StateName: r.env.stateName(), Renaming: r.renaming}
	if r.running.halted {
		s.State = Stopping
	}
	actors := map[string]supervise.Part{}
	for _, p := range r.env.Tree.Parts("agent/" + r.env.name) {
		actors[p.Path] = p
	}
	base := "agent/" + r.env.name + "/"
	put := int64(0) // what the sources say they put, before the channels are asked
	for name, p := range r.running.sources {
		st, tally := sourceStatus(p, actors[base+"source/"+name])
		r.running.paused.ofSource(name, p.kind).mark(&st.Part)
		put += tally.Put
		s.Sources = append(s.Sources, st)
		l := st.Ledger
		l.Delivered = 0 // it is in a channel
		s.Ledger.Add(l)
	}
	arrived, complete := int64(0), true
	for name, p := range r.running.channels {
		path := base + "channel/" + name
		snap, ok, counted := r.snapshot(path, p)
		st := channelStatus(p, actors[path], snap)
		if !counted {
			st.markUncounted()
		}
		st.NextOffset, st.DeadTotal, st.Replayed, st.Stale = snap.NextOffset, snap.DeadTotal, st.Durable || r.running.replays(r.running.definition, name), !ok
		complete = complete && ok
		arrived += snap.Put
		s.Channels = append(s.Channels, st)
		l := st.Ledger
		l.Received = 0 // it was received by a source
		s.Ledger.Add(l)
	}
	for _, c := range r.leftovers {
		s.Channels = append(s.Channels, c)
		s.Ledger.Add(c.Ledger)
	}
	for name, p := range r.running.sinks {
		for i, m := range p.spec.Members {
			st := sinkStatus(p, m, p.kinds[i].Name, actors[base+"sink/"+name])
			r.running.paused.ofSink(p.spec).mark(&st.Part)
			s.Sinks = append(s.Sinks, st)
		}
	}
	r.holdStaged(&s)
	r.running.removed.mark(&s)
	sortComponents(&s)
	markBlocked(&s, r.running.sources)
	redactComponents(&s)
	s.Ledger.Unaccounted = 0
	if complete {
		// What arrived after the sources were asked was received, too.
		s.Ledger.Received += max(0, arrived-put)
		s.Ledger.Settle()
	}
	return s
}

// markBlocked tells the running sources of s which full channel holds them up.
func markBlocked(s *Status, sources map[string]runningSource) {
	for _, c := range s.Channels {
		if full := c.Capacity > 0 && c.Size >= c.Capacity || strings.HasPrefix(c.Reason, fullSince); !full {
			continue
		}
		for i := range s.Sources {
			st := &s.Sources[i]
			spec := sources[st.Name].spec
			at := slices.IndexFunc(spec.Channels, func(to channel.Ref) bool { return to.Name() == c.Name })
			if at >= 0 && st.State == Running && !spec.Optional(at) {
				st.BlockedBy = c.Name
			}
		}
	}
}

// fullSince begins the Reason of a channel at which sources wait.
const fullSince = "full since "

func sortComponents(s *Status) {
	slices.SortFunc(s.Sources, func(a, b SourceStatus) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(s.Channels, func(a, b ChannelStatus) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(s.Sinks, func(a, b SinkStatus) int { return strings.Compare(a.Name, b.Name) })
}

// redactComponents hides the secrets that the errors of libraries and servers may quote.
func redactComponents(s *Status) {
	redact := func(p *Part) { p.Reason, p.Failure = topologies.Redact(p.Reason), topologies.Redact(p.Failure) }
	for i := range s.Sources {
		redact(&s.Sources[i].Part)
	}
	for i := range s.Channels {
		redact(&s.Channels[i].Part)
	}
	for i := range s.Sinks {
		redact(&s.Sinks[i].Part)
	}
}

func componentStatus(name, kind string, p supervise.Part) Part {
	status := Part{
		Name: name, Kind: kind, State: State(p.State), Since: p.Since, Started: p.Since,
		Restarts: int64(p.Restarts), Mailbox: int(p.Mailbox),
	}
	if p.State == "" {
		status.State = Starting
	}
	if p.State == supervise.Backoff || p.State == supervise.Failed {
		status.Reason = p.Reason
	}
	status.Failure = p.Reason
	return status
}

// troubled marks a running component that cannot do its work, if it has a problem.
func (p *Part) troubled(problem *health.Problem) {
	switch {
	case problem == nil || problem.Reason == "" || p.State != Running:
	case strings.HasPrefix(problem.Reason, kafkaclient.SkippedPrefix):
		p.Reason = problem.Reason
	default:
		p.State, p.Reason, p.Failure, p.Since = Backoff, problem.Reason, problem.Reason, problem.Since
	}
}

func sourceStatus(p runningSource, tree supervise.Part) (SourceStatus, source.Tally) {
	t, c := p.ref.Tally(), p.ref.Counters()
	st := SourceStatus{Part: componentStatus(p.ref.Name(), p.kind, tree), Channels: p.to, Dropped: p.ref.Dropped(), Counts: SourceCounts{
		EventReceived: c.EventReceived.Load(), EventAccepted: c.EventAccepted.Load(),
		AppendReceived: c.AppendReceived.Load(), AppendAccepted: c.AppendAccepted.Load(),
		AppendBatchReceived: c.AppendBatchReceived.Load(), AppendBatchAccepted: c.AppendBatchAccepted.Load(),
		OpenConnections: c.OpenConnections.Load(), EventReadFail: c.EventReadFail.Load(),
		ChannelWriteFail: c.ChannelWriteFail.Load(), GenericProcessingFail: c.GenericProcessingFail.Load(),
		Malformed: c.Malformed.Load(), Truncated: c.Truncated.Load(), Lost: c.Lost.Load(),
	}}
	st.JavaCounters = p.spec.JavaCounters()
	st.Files = p.files(0)
	st.Busy, st.LastEvent = p.ref.Busy(), p.ref.LastEvent()
	st.troubled(p.ref.Trouble())
	st.DeadLetters = p.ref.DeadLetters()
	lettersWait := len(st.DeadLetters) > 0 && holdsLetters(p.spec.DeadLetterQueue)
	if lettersWait && st.Reason == "" {
		st.Reason = tree.Remark
	}
	st.showRejections(p.ref.Rejections(), lettersWait)
	// What a source put is delivered as far as it is concerned.
	st.Ledger = Ledger{Received: t.Received, Copied: t.Copied, Dropped: t.Dropped, Held: t.Held, Delivered: t.Put, DeadLettered: t.DeadLettered}
	st.Ledger.Settle()
	return st, t
}

// snapshot returns a channel's counts, whether it has answered, and whether it has any.
func (r *Reporter) snapshot(path string, p runningChannel) (s channel.Snapshot, answered, counted bool) {
	if !r.env.Tree.Suspended(path) { // else asking would only delay the status
		if s, err := p.inspect(); err == nil {
			return s, true, true
		}
	}
	s, counted = p.ref.Published()
	return s, false, counted
}

// markUncounted keeps a channel that has yet to read its log from passing for an empty one.
func (c *ChannelStatus) markUncounted() {
	c.Uncounted = true
	if c.State == Running {
		c.State = Starting
	}
	c.Reason = cmp.Or(c.Reason, "it has not counted its events yet")
}

func channelStatus(p runningChannel, tree supervise.Part, s channel.Snapshot) ChannelStatus {
	st := ChannelStatus{
		Part: componentStatus(p.ref.Name(), p.kind, tree), Durable: p.ref.Durable(), StateName: p.ref.StateName(),
		Size: s.Size, Capacity: int64(s.Capacity), Bytes: s.Bytes, ByteCapacity: int64(s.ByteCapacity),
		PutAttempt: s.PutAttempt, PutSuccess: s.Put, PutError: s.PutError,
		TakeAttempt: s.TakeAttempt, TakeSuccess: s.Delivered + s.Dead, TakeError: s.TakeErr,
	}
	st.troubled(p.ref.Trouble())
	if topic := p.ref.Topic(); topic != nil && st.Reason == "" {
		st.Reason = topic.Stats().Skipped
	}
	if s.Oldest > 0 {
		st.OldestMs = max(1, time.Now().UnixMilli()-s.Oldest)
	}
	if s.Waiting > 0 && st.Reason == "" && time.Since(s.Full) > time.Second {
		st.Reason = fullSince + s.Full.Format(time.TimeOnly) + ": sources wait for its sinks"
	}
	st.Ledger = Ledger{Received: s.Put, Carried: s.Carried, Delivered: s.Delivered, Held: s.Held, DeadLettered: s.Dead}
	if p.ref.Java() {
		st.Durable, st.Ledger.Carried, st.Ledger.Dropped = !p.ref.Volatile(), max(0, s.Carried), max(0, -s.Carried)
		st.JavaCounters = p.ref.JavaCounters()
	}
	st.Ledger.Settle()
	return st
}

func sinkStatus(p runningSink, m *sink.Member, kind string, tree supervise.Part) SinkStatus {
	c := &m.Counters
	delivered, dead := c.EventDrainSuccess.Load(), c.DeadLetters.Load()
	st := SinkStatus{Part: componentStatus(m.Name, kind, tree), Channel: m.Channel.Name(), Group: p.group, Counts: SinkCounts{
		ConnectionCreated: c.ConnectionCreated.Load(), ConnectionClosed: c.ConnectionClosed.Load(),
		ConnectionFailed: c.ConnectionFailed.Load(), BatchEmpty: c.BatchEmpty.Load(),
		BatchUnderflow: c.BatchUnderflow.Load(), BatchComplete: c.BatchComplete.Load(),
		EventDrainAttempt: c.EventDrainAttempt.Load(), EventDrainSuccess: delivered,
		EventWriteFail: c.EventWriteFail.Load(), ChannelReadFail: c.ChannelReadFail.Load(), BytesWrote: c.BytesWrote.Load(),
		TimestampMissing: c.TimestampMissing.Load(), UnknownFields: c.UnknownFields.Load(),
	}}
	st.JavaCounters = c.Java.Groups()
	// The tree knows one actor; each of a group's sinks has troubles of its own.
	if t := m.Trouble(); t != nil && (st.State == Running || st.State == Backoff) {
		if st.State == Running {
			st.Since = t.Since
		}
		st.State, st.Reason, st.Failure = Backoff, t.Reason, t.Reason
	}
	if n := c.EventWriteFail.Load(); n > 0 {
		st.Failed = map[string]int64{"delivery": n}
	}
	if dead > 0 {
		st.DeadLetters = map[string]int64{"undeliverable": dead}
		if st.Reason == "" && holdsLetters(p.spec.DeadLetterQueue) {
			st.Reason = tree.Remark
		}
	}
	st.showTables(c.Tables.List(), time.Now())
	st.Ledger = Ledger{Received: delivered + dead, Delivered: delivered, DeadLettered: dead}
	return st
}

// holdsLetters reports whether a queue is not empty. Once it is, its component's warning about
// the letters that it wrote is out of date.
func holdsLetters(q *deadletter.Queue) bool {
	s, err := q.Stats()
	return err != nil || s.Letters > 0
}

// account has Env.Account see the counts of a component before and after it stops.
func (r *Reporter) account() {
	if r.env.Account != nil {
		r.env.Account(r.Status)
	}
}

// forget takes a source or sink that has ended out of its map in Components.
func forget[C any](r *Reporter, components map[string]C, name string) {
	r.account()
	defer r.account()
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	delete(components, name)
}

func (r *Reporter) markRenaming() {
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	r.renaming = true
}
