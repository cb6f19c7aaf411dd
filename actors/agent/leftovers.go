package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/stopreport"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Holds says how many events the channel called name holds, and what becomes of
// them when it stops; "" when it is empty.
func (r *Reporter) Holds(name string) string { return r.holds(name, false) }

// HoldsIfRemoved is Holds for a channel that Apply is to remove.
func (r *Reporter) HoldsIfRemoved(name string) string { return r.holds(name, true) }

func (r *Reporter) holds(name string, removed bool) string {
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	p, ok := r.running.channels[name]
	if !ok {
		return ""
	}
	held := p.counts().Held
	switch {
	case held == 0:
		return ""
	case removed && p.spec.Log != nil:
		return fmt.Sprintf("holds %d events: what its sinks cannot deliver is kept", held)
	case removed && r.running.hasOnlyCopy(name, p):
		return fmt.Sprintf("holds %d events: what its sinks cannot deliver becomes dead letters", held)
	case removed && !p.ref.Durable():
		return fmt.Sprintf("holds %d events: what its sinks cannot deliver is read again when its source next runs, or if that keeps another channel, becomes dead letters", held)
	case !p.ref.Volatile():
		return fmt.Sprintf("holds %d events, which are kept", held)
	case r.running.replays(r.running.definition, name):
		return fmt.Sprintf("holds %d events: what is not delivered within %s is read again", held, haltMax)
	case !p.ref.Java():
		return fmt.Sprintf("holds %d events: what is not delivered within %s becomes dead letters", held, haltMax)
	}
	return fmt.Sprintf("holds %d events: what is not delivered within %s is lost", held, haltMax)
}

// forgetChannel takes a channel that has ended out of Components. lost are the events that went with it.
func (r *Reporter) forgetChannel(name string, lost int64) {
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	r.addLost(name, lost)
	delete(r.running.channels, name)
}

// addLost keeps events in the ledger that went with the memory channel called name.
func (r *Reporter) addLost(name string, events int64) {
	if events == 0 {
		return
	}
	name += " (memory)" // another channel may have its name now
	i := slices.IndexFunc(r.leftovers, func(c ChannelStatus) bool { return c.Name == name })
	if i < 0 {
		i = len(r.leftovers)
		r.leftovers = append(r.leftovers, stopped(name, "memory"))
	}
	c := &r.leftovers[i]
	c.Ledger.Received += events
	c.Ledger.Settle()
	c.Reason = fmt.Sprintf("%d events were lost when it stopped", c.Ledger.Received)
}

// findLeftovers follows a change. It counts the events on disk that no running component will
// deliver, and describes those in row files.
func (r *Reporter) findLeftovers() (unpublished error) {
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	r.findRemovedLogs()
	return r.holdRowFiles()
}

// findRemovedLogs looks for events on disk whose channels the agent does not run: they
// are held until it does.
func (r *Reporter) findRemovedLogs() {
	r.warnOfStrandedFiles()
	r.leftovers = slices.DeleteFunc(r.leftovers, func(c ChannelStatus) bool { return c.Durable })
	for _, log := range slices.Sorted(slices.Values(r.env.Store.Logs())) {
		state, ours := strings.CutPrefix(log, r.env.logName(""))
		name := r.env.nameOf(kinds.Channel, state)
		if p, runs := r.running.channels[name]; !ours || runs && p.spec.Log != nil && p.ref.StateName() == state {
			continue
		}
		held, err := r.env.eventsInLog(name, state)
		switch {
		case err != nil:
			r.env.Log.Warn("cannot count the events of a removed file channel", "agent", r.env.name, "channel", name, "err", err)
		case held > 0:
			r.env.Log.Warn("a removed file channel still holds events; add a file channel of this name to deliver them",
				"agent", r.env.name, "channel", name, "events", held)
			r.leftovers = append(r.leftovers, r.waiting(name, held))
		}
	}
}

// waiting is a file channel that is not there, as long as events wait for it.
func (r *Reporter) waiting(name string, events int64) ChannelStatus {
	c := stopped(name, "file")
	if _, runs := r.running.channels[name]; runs { // one of another kind
		c.Name += " (file)"
	}
	c.Durable, c.Size = true, events
	c.Ledger = Ledger{Carried: events, Held: events}
	c.Reason = fmt.Sprintf("%d events wait until there is a file channel %s again", events, name)
	return c
}

func stopped(name, kind string) ChannelStatus {
	now := time.Now()
	return ChannelStatus{Part: Part{Name: name, Kind: kind, State: Stopped, Since: now, Stopped: now}}
}

// Held is how many events the agent has yet to deliver, also those of file
// channels that it does not run any more, and those staged for S3.
func (r *Reporter) Held() (events int64, err error) {
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	if events, err = r.inChannels(); err != nil {
		return 0, err
	}
	staged, err := r.staging.count() // second, since events move there from the channels
	return events + staged.total(), err
}

// inChannels is the share of Held that is in channels. Under running.mu.
func (r *Reporter) inChannels() (events int64, err error) {
	for name, p := range r.running.channels {
		if p.ref.Topic() != nil {
			continue // nothing of it is on this node, and producers may never stop
		}
		held, err := p.held()
		if err != nil {
			return 0, fmt.Errorf("channel %s: %w", name, err)
		}
		events += held
	}
	for _, c := range r.leftovers {
		events += c.Size
	}
	return events, nil
}

// holdRowFiles counts the row files that no running sink will publish as held, and describes them.
// It follows findRemovedLogs. Under running.mu.
func (r *Reporter) holdRowFiles() (unpublished error) {
	events, example := map[string]int64{}, map[string]string{}
	err := r.env.Kinds.Sinks.EachRowFile(r.env.Store, r.env.stateName(), func(state, location string, n int64) {
		if r.running.halted || r.running.uploader(state) == nil {
			events[state] += n
			example[state] = location
		}
	})
	if err != nil {
		r.env.Log.Warn("cannot look for the row files of removed sinks", "agent", r.env.name, "err", err)
	}
	var reasons []string
	for _, state := range slices.Sorted(maps.Keys(events)) {
		name := r.env.nameOf(kinds.Sink, state)
		c := stopped(name+" (row files)", "file")
		c.Durable, c.Size = true, events[state]
		c.Reason = fmt.Sprintf("%d events are in row files such as %s; run hdfs sink %s.%s here again to publish them", c.Size, example[state], r.env.name, name)
		r.env.Log.Warn("a removed sink left unpublished events", "reason", c.Reason)
		r.leftovers = append(r.leftovers, c)
		reasons = append(reasons, c.Reason)
	}
	if reasons == nil {
		return nil
	}
	return stopreport.UnpublishedError(strings.Join(reasons, "; "))
}

// expectStop has LeftBehind assume the worst until a stop knows better. If events may be only in
// memory, it also has LeftBehind wait beyond the end of grace for their dead letters.
func (r *Reporter) expectStop(grace context.Context) {
	r.running.mu.Lock()
	defer r.running.mu.Unlock()
	r.leftBehind = fmt.Errorf("agent %s did not stop within --drain; any events in its memory channels are lost", r.env.name)
	if end, bounded := grace.Deadline(); bounded && r.running.holdsInput() {
		r.emptiedBy = end.Add(overtimeMax)
	}
}

// beginEmptying keeps LeftBehind waiting while memory channels become dead letters.
func (r *Reporter) beginEmptying() (end func()) {
	r.emptying.Lock()
	return r.emptying.Unlock
}

// noteStopped sets the outcome of the stop. It is called once, within beginEmptying.
func (r *Reporter) noteStopped(left error) {
	r.leftBehind = left
	close(r.emptied)
}

// LeftBehind says which events were lost with a memory channel or a staging file, or are left staged for S3.
// It waits for dead letters that are being written, and after Drain for a Stop that is late with them.
func (r *Reporter) LeftBehind() error {
	r.running.mu.Lock()
	due := r.emptiedBy
	r.running.mu.Unlock()
	if wait := time.Until(due); wait > 0 {
		task.WaitAtMost(r.emptied, wait)
	}
	r.emptying.Lock()
	defer r.emptying.Unlock()
	return r.leftBehind
}
