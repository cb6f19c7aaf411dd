package agent

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/actors/source"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/topologies"
)

// inspectMax is how long a status waits for a channel that is busy or down.
const inspectMax = 500 * time.Millisecond

// Status is how the agent is now. A channel that does not answer in time shows
// the counts that it last published.
func (g *Agent) Status() Status {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := Status{Name: g.name, Topology: g.env.Topology, State: Running, Started: g.started, StateName: g.StateName(), Renaming: g.renaming}
	if g.halted {
		s.State = Stopping
	}
	parts := map[string]supervise.Part{}
	for _, p := range g.env.Tree.Parts("agent/" + g.name) {
		parts[p.Path] = p
	}
	base := "agent/" + g.name + "/"
	put := int64(0) // what the sources say they put, before the channels are asked
	for name, p := range g.sources {
		st, tally := sourceStatus(p, parts[base+"source/"+name])
		g.paused.ofSource(name, p.kind).mark(&st.Part)
		put += tally.Put
		s.Sources = append(s.Sources, st)
		l := st.Ledger
		l.Delivered = 0 // it is in a channel
		s.Ledger.Add(l)
	}
	arrived, complete := int64(0), true
	for name, p := range g.channels {
		path := base + "channel/" + name
		snap, ok, counted := g.snapshot(path, p)
		st := channelStatus(p, parts[path], snap)
		if !counted {
			st.markUncounted()
		}
		st.NextOffset, st.DeadTotal, st.Replayed, st.Stale = snap.NextOffset, snap.DeadTotal, st.Durable || g.replays(g.now, name), !ok
		complete = complete && ok
		arrived += snap.Put
		s.Channels = append(s.Channels, st)
		l := st.Ledger
		l.Received = 0 // it was received by a source
		s.Ledger.Add(l)
	}
	for _, c := range g.gone {
		s.Channels = append(s.Channels, c)
		s.Ledger.Add(c.Ledger)
	}
	for name, p := range g.sinks {
		for i, m := range p.spec.Members {
			st := sinkStatus(p, m, p.kinds[i].Name, parts[base+"sink/"+name])
			g.paused.ofSink(p.spec).mark(&st.Part)
			s.Sinks = append(s.Sinks, st)
		}
	}
	g.holdStaged(&s)
	g.removed.mark(&s)
	sortParts(&s)
	markBlocked(&s, g.sources)
	redactParts(&s)
	s.Ledger.Unaccounted = 0
	if complete {
		// What arrived after the sources were asked was received, too.
		s.Ledger.Received += max(0, arrived-put)
		s.Ledger.Settle()
	}
	return s
}

// markBlocked tells the running sources of s which full channel holds them up.
func markBlocked(s *Status, sources map[string]sourcePart) {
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

func sortParts(s *Status) {
	slices.SortFunc(s.Sources, func(a, b SourceStatus) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(s.Channels, func(a, b ChannelStatus) int { return strings.Compare(a.Name, b.Name) })
	slices.SortFunc(s.Sinks, func(a, b SinkStatus) int { return strings.Compare(a.Name, b.Name) })
}

// redactParts hides the secrets that the errors of libraries and servers may quote.
func redactParts(s *Status) {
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

func partOf(name, kind string, p supervise.Part) Part {
	part := Part{
		Name: name, Kind: kind, State: State(p.State), Since: p.Since, Started: p.Since,
		Restarts: int64(p.Restarts), Mailbox: int(p.Mailbox),
	}
	if p.State == "" {
		part.State = Starting
	}
	if p.State == supervise.Backoff || p.State == supervise.Failed {
		part.Reason = p.Reason
	}
	part.Failure = p.Reason
	return part
}

// troubled marks a running part that cannot do its work, if there is a reason.
func (p *Part) troubled(reason string, since time.Time) {
	switch {
	case reason == "" || p.State != Running:
	case strings.HasPrefix(reason, kafkaclient.SkippedPrefix):
		p.Reason = reason
	default:
		p.State, p.Reason, p.Failure, p.Since = Backoff, reason, reason, since
	}
}

func sourceStatus(p sourcePart, tree supervise.Part) (SourceStatus, source.Tally) {
	t, c := p.ref.Tally(), p.ref.Counters()
	st := SourceStatus{Part: partOf(p.ref.Name(), p.kind, tree), Channels: p.to, Dropped: p.ref.Dropped(), Counts: SourceCounts{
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

func (p channelPart) inspect() (channel.Snapshot, error) {
	ctx, cancel := context.WithTimeout(context.Background(), inspectMax)
	defer cancel()
	return p.ref.Inspect(ctx)
}

// counts is inspect for a caller that can do with the last published ones.
func (p channelPart) counts() channel.Snapshot {
	s, err := p.inspect()
	if err != nil {
		s, _ = p.ref.Published() // only a channel with a log can lack them
	}
	return s
}

// snapshot returns a channel's counts, whether it has answered, and whether it has any.
func (g *Agent) snapshot(path string, p channelPart) (s channel.Snapshot, answered, counted bool) {
	if !g.env.Tree.Suspended(path) { // else asking would only delay the status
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

func channelStatus(p channelPart, tree supervise.Part, s channel.Snapshot) ChannelStatus {
	st := ChannelStatus{
		Part: partOf(p.ref.Name(), p.kind, tree), Durable: p.ref.Durable(), StateName: p.ref.StateName(),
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

func sinkStatus(p sinkPart, m *sink.Member, kind string, tree supervise.Part) SinkStatus {
	c := &m.Counters
	delivered, dead := c.EventDrainSuccess.Load(), c.DeadLetters.Load()
	st := SinkStatus{Part: partOf(m.Name, kind, tree), Channel: m.Channel.Name(), Group: p.group, Counts: SinkCounts{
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
