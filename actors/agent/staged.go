package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/sink"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// stagingDir has a directory for each sink with the files that it has committed but not
// yet uploaded to S3. Their events are in no channel any more.
func (g *Agent) stagingDir() string { return filepath.Join(g.env.Dir, "staging", g.StateName()) }

// stagedEvents counts the events in those files, by the state name of the sink.
type stagedEvents map[string]int64

func (s stagedEvents) total() (events int64) {
	for _, n := range s {
		events += n
	}
	return events
}

// staged leaves out the sinks that have no staged events.
func (g *Agent) staged() (stagedEvents, error) {
	dirs, err := os.ReadDir(g.stagingDir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	counts := stagedEvents{}
	for _, dir := range dirs {
		if !dir.IsDir() {
			continue
		}
		events, readErr := g.env.Kinds.Sinks.StagedEvents(g.env.Store, g.StateName(), dir.Name(), filepath.Join(g.stagingDir(), dir.Name()))
		if err = errors.Join(err, readErr); events > 0 {
			counts[dir.Name()] = events
		}
	}
	return counts, err
}

// stagedOrWarn is staged for callers that go on with what could be counted.
func (g *Agent) stagedOrWarn() stagedEvents {
	counts, err := g.staged()
	if err != nil {
		g.env.Log.Warn("cannot count the events staged for S3", "agent", g.name, "err", err)
	}
	return counts
}

// uploader is the running sink that will upload the files staged under name, or nil. Behind
// a topic channel a sink has another state, without their records. Under mu.
func (g *Agent) uploader(name string) *sink.Member {
	for _, p := range g.sinks {
		for i, m := range p.spec.Members {
			if m.StateName() == name && p.kinds[i].Has(kinds.StagesLocally) && m.Channel.Topic() == nil {
				return m
			}
		}
	}
	return nil
}

// warnOfStrandedFiles logs the staged files that no sink will upload. Under mu.
func (g *Agent) warnOfStrandedFiles() {
	for name, events := range g.stagedOrWarn() {
		if g.halted || g.uploader(name) == nil {
			g.env.Log.Warn("a removed or changed sink left files that are not uploaded to S3; run it again with its name, type and channel to upload them",
				"agent", g.name, "sink", g.nameOf(kinds.Sink, name), "events", events, "staging", filepath.Join(g.stagingDir(), name))
		}
	}
}

// uploadCount is what turns a sink's committed events into those that are in its store.
type uploadCount struct {
	carried    int64 // staged when the sink started
	uploaded   int64 // as last reported
	lostBefore int64 // by earlier sinks of its name
}

// holdStaged moves the events that are not in S3 yet from delivered to held. It reads after
// the counters in s were read, so it can understate what is delivered, but not overstate it.
// Under mu.
func (g *Agent) holdStaged(s *Status) {
	staged, _ := g.staged() // Held and Stop report the error
	held := staged.total()
	for _, p := range g.sinks {
		for i, m := range p.spec.Members {
			own := m.Unpublished()
			if held += own; g.uploader(m.StateName()) != nil {
				own = staged[m.StateName()]
				delete(staged, m.StateName())
			}
			at := slices.IndexFunc(s.Sinks, func(k SinkStatus) bool { return k.Name == m.Name })
			p.uploads[i].hold(&s.Sinks[at], own, m.Counters.Lost.Events())
		}
	}
	for state, events := range staged {
		name := g.nameOf(kinds.Sink, state)
		c := stopped(name+" (staged)", "file")
		c.Durable, c.Size, c.Ledger = true, events, Ledger{Carried: events, Held: events}
		c.Reason = fmt.Sprintf("%d events are staged for S3, and wait until there is an hdfs sink %s again", events, name)
		s.Channels = append(s.Channels, c)
	}
	s.Ledger.holdDelivered(g.carried, held, g.losses.counts().total())
}

func (u *uploadCount) hold(k *SinkStatus, held, lost int64) {
	k.Ledger.holdDelivered(u.carried, held, max(0, lost-u.lostBefore))
	u.uploaded = max(u.uploaded, k.Ledger.Delivered) // a counter never falls
	k.Counts.EventDrainSuccess = u.uploaded
	if lost > 0 {
		k.Reason = strings.TrimSuffix(describeLoss(lost)+"; "+k.Reason, "; ")
	}
	if held > 0 && k.Reason == "" && len(k.Tables) == 0 { // tables say it themselves
		k.Reason = fmt.Sprintf("holds %d events that are staged and not in S3 yet", held)
	}
}

// holdDelivered takes held and lost events out of delivered. Carried ones come in, and only
// the lost ones upset the balance.
func (l *Ledger) holdDelivered(carried, held, lost int64) {
	carried = max(carried, held+lost-l.Delivered)
	l.Carried, l.Held, l.Delivered = l.Carried+carried, l.Held+held, l.Delivered+carried-held-lost
	l.Unaccounted += lost
}

// UploadNow has the sinks close their open files for S3, if the channels are empty.
func (g *Agent) UploadNow() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if events, err := g.inChannels(); err != nil || events > 0 {
		return
	}
	for name := range g.stagedOrWarn() {
		if m := g.uploader(name); m != nil {
			m.CloseFiles()
		}
	}
}

// uploadGrace is how long a sink has after the drain to abort its uploads and store its state.
const uploadGrace = 3 * time.Second

// drainUploads halts a sink that stages files, and lets it upload them until the deadline
// of ctx. It does nothing for another sink.
func (g *Agent) drainUploads(ctx, grace context.Context, p sinkPart) (halted bool) {
	_, bounded := ctx.Deadline()
	if !bounded || !slices.ContainsFunc(p.spec.Members, func(m *sink.Member) bool {
		_, err := os.Stat(filepath.Join(g.stagingDir(), m.StateName()))
		return err == nil && m.Channel.Topic() == nil // another node can finish a topic's files
	}) {
		return false
	}
	p.ref.Drain(ctx)
	if p.ref.Halt(ctx) != nil {
		grace, cancel := context.WithTimeout(grace, uploadGrace)
		defer cancel()
		_ = p.ref.Halt(grace) // LeftBehind tells what it could not upload
	}
	return true
}

// leftStaged describes the events that are staged after a stop, or were lost there.
func (g *Agent) leftStaged() error {
	staged, err := g.staged()
	for _, name := range slices.Sorted(maps.Keys(staged)) {
		err = errors.Join(err, fmt.Errorf("%d events of sink %s.%s are not in S3; keep %s, and run the sink again to upload them",
			staged[name], g.name, g.nameOf(kinds.Sink, name), filepath.Join(g.stagingDir(), name)))
	}
	lost := g.losses.counts()
	for _, name := range slices.Sorted(maps.Keys(lost)) {
		err = errors.Join(err, fmt.Errorf("sink %s.%s: %s", g.name, g.nameOf(kinds.Sink, name), describeLoss(lost[name])))
	}
	return err
}

// LeftBehind says which events were lost with a memory channel or a staging file, or are left staged for S3.
// It waits for dead letters that are being written, and after Drain for a Stop that is late with them.
func (g *Agent) LeftBehind() error {
	g.mu.Lock()
	due := g.emptiedBy
	g.mu.Unlock()
	if wait := time.Until(due); wait > 0 {
		task.WaitAtMost(g.emptied, wait)
	}
	g.emptying.Lock()
	defer g.emptying.Unlock()
	return g.leftBehind
}
