package agent

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// staging counts the events that an agent's sinks have committed to files in scope.stagingDir, and
// not yet uploaded to S3. It is safe for concurrent use.
type staging struct {
	env *scope
	// carried is what was staged when the agent started. It does not change.
	carried int64
	losses  stagingLosses
}

func newStaging(env *scope) *staging {
	sg := &staging{env: env}
	sg.carried = sg.countOrWarn().total()
	return sg
}

// stagedEvents counts the events in staged files, by the state name of the sink.
type stagedEvents map[string]int64

func (s stagedEvents) total() (events int64) {
	for _, n := range s {
		events += n
	}
	return events
}

// count leaves out the sinks that have no staged events.
func (sg *staging) count() (stagedEvents, error) {
	dirs, err := os.ReadDir(sg.env.stagingDir())
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	counts := stagedEvents{}
	for _, dir := range dirs {
		if !dir.IsDir() {
			continue
		}
		events, readErr := sg.env.Kinds.Sinks.StagedEvents(sg.env.Store, sg.env.stateName(), dir.Name(), filepath.Join(sg.env.stagingDir(), dir.Name()))
		if err = errors.Join(err, readErr); events > 0 {
			counts[dir.Name()] = events
		}
	}
	return counts, err
}

// countOrWarn is count for callers that go on with what could be counted.
func (sg *staging) countOrWarn() stagedEvents {
	counts, err := sg.count()
	if err != nil {
		sg.env.Log.Warn("cannot count the events staged for S3", "agent", sg.env.name, "err", err)
	}
	return counts
}

// warnOfStrandedFiles logs the staged files that no sink will upload. Under running.mu.
func (r *Reporter) warnOfStrandedFiles() {
	for name, events := range r.staging.countOrWarn() {
		if r.running.halted || r.running.uploader(name) == nil {
			r.env.Log.Warn("a removed or changed sink left files that are not uploaded to S3; run it again with its name, type and channel to upload them",
				"agent", r.env.name, "sink", r.env.nameOf(kinds.Sink, name), "events", events, "staging", filepath.Join(r.env.stagingDir(), name))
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
// Under running.mu.
func (r *Reporter) holdStaged(s *Status) {
	staged, _ := r.staging.count() // Held and Stop report the error
	held := staged.total()
	for _, p := range r.running.sinks {
		for i, m := range p.spec.Members {
			own := m.Unpublished()
			if held += own; r.running.uploader(m.StateName()) != nil {
				own = staged[m.StateName()]
				delete(staged, m.StateName())
			}
			at := slices.IndexFunc(s.Sinks, func(k SinkStatus) bool { return k.Name == m.Name })
			p.uploads[i].hold(&s.Sinks[at], own, m.Counters.Lost.Events())
		}
	}
	for state, events := range staged {
		name := r.env.nameOf(kinds.Sink, state)
		c := stopped(name+" (staged)", "file")
		c.Durable, c.Size, c.Ledger = true, events, Ledger{Carried: events, Held: events}
		c.Reason = fmt.Sprintf("%d events are staged for S3, and wait until there is an hdfs sink %s again", events, name)
		s.Channels = append(s.Channels, c)
	}
	s.Ledger.holdDelivered(r.staging.carried, held, r.staging.losses.counts().total())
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

// describeLeft describes the events that are staged after a stop, or were lost there.
func (sg *staging) describeLeft() error {
	staged, err := sg.count()
	for _, name := range slices.Sorted(maps.Keys(staged)) {
		err = errors.Join(err, fmt.Errorf("%d events of sink %s.%s are not in S3; keep %s, and run the sink again to upload them",
			staged[name], sg.env.name, sg.env.nameOf(kinds.Sink, name), filepath.Join(sg.env.stagingDir(), name)))
	}
	lost := sg.losses.counts()
	for _, name := range slices.Sorted(maps.Keys(lost)) {
		err = errors.Join(err, fmt.Errorf("sink %s.%s: %s", sg.env.name, sg.env.nameOf(kinds.Sink, name), describeLoss(lost[name])))
	}
	return err
}

// stagingLosses keeps what each sink has lost on the way to S3, also after the sink is
// changed or removed.
type stagingLosses struct {
	bySink sync.Map // name → *api.Losses
}

func (s *stagingLosses) of(sink string) *api.Losses {
	losses, _ := s.bySink.LoadOrStore(sink, new(api.Losses))
	return losses.(*api.Losses)
}

// counts leaves out the sinks that have lost nothing.
func (s *stagingLosses) counts() stagedEvents {
	counts := stagedEvents{}
	for sink, losses := range s.bySink.Range {
		if events := losses.(*api.Losses).Events(); events > 0 {
			counts[sink.(string)] = events
		}
	}
	return counts
}

func describeLoss(events int64) string {
	return fmt.Sprintf("%d events count as lost: their files were deleted or cut short before they reached S3; the log has the details", events)
}

// Pinned says whether a holds events on its node's disk, and so must not fail over. Beyond
// topologies.Agent.Pinned it knows where an hdfs.path without a scheme leads.
func Pinned(a *topologies.Agent) bool {
	if _, pinned := a.Pinned(); pinned {
		return true
	}
	return slices.ContainsFunc(a.Sinks, func(c topologies.Component) bool {
		if !c.Kind.Has(kinds.NeedsHadoop) || len(c.Channels) == 0 {
			return false
		}
		from, ok := a.Channel(c.Channels[0])
		return ok && from.Kind != nil && from.Kind.Name != "topic" && defaultsToS3(c.Settings.Afresh().String("hdfs.path"))
	})
}

// defaultsToS3 leaves errors to the sink's own check.
func defaultsToS3(path string) bool {
	p, err := hadoopconf.ParsePath(path)
	if err != nil || p.Scheme != "" {
		return false
	}
	conf, err := hadoopconf.Load()
	if err == nil {
		p, err = conf.Qualify(p, hadoopconf.User())
	}
	return err == nil && strings.HasPrefix(p.Scheme, "s3")
}
