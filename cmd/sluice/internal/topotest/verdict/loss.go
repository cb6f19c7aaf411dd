package verdict

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/standin"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// cause is how events were lost.
type cause int

const (
	inChannel cause = iota // in a memory channel that was killed
	inFlight               // sent without acknowledgement, and not yet in a channel at a kill
	whileDown              // sent without acknowledgement while the source was not running
	notTaken               // sent without acknowledgement, with no kill to explain it
	discarded              // taken by a null sink
	unexplained
)

// loss is the events that were lost for one cause.
type loss struct {
	events   []int
	faults   []*Fault
	channels []Stage
}

// explainLoss gives each lost event its cause, and each cause its remedy.
func (j *evaluation) explainLoss() report.Failure {
	losses := j.classify()
	var why, fix []string
	for _, c := range slices.Sorted(maps.Keys(losses)) {
		l := losses[c]
		why = append(why, fmt.Sprintf("%s %s\n  %s", events(len(l.events)), j.describe(c, l), j.which(l.events, j.lost)))
	}
	if l := losses[inChannel]; l != nil {
		for _, channel := range l.channels {
			fix = append(fix, "keep the channel on disk"+change(channel, "file"))
		}
	}
	if losses[inFlight] != nil || losses[whileDown] != nil || losses[notTaken] != nil {
		fix = append(fix, j.replaceSource(len(fix) > 0)...)
	} else if !j.Acknowledges && len(fix) > 0 {
		fix = append(fix, "that is not enough for a source without acknowledgements, which also misses what is sent while it is down")
	}
	if losses[discarded] != nil {
		fix = append(fix, "remove the null sink, or give it a channel of its own")
	}
	if losses[unexplained] != nil {
		fix = append(fix, "run it again with --keep: the nodes' logs, their stores and the sinks' output then stay for a bug report")
	}
	return report.Failure{Why: strings.Join(why, "\n"), Fix: strings.Join(fix, "\n")}
}

func (j *evaluation) classify() map[cause]*loss {
	losses := map[cause]*loss{}
	// A channel is first in, first out: it held the oldest of the events missing at a kill.
	type holder struct {
		fault       *Fault
		destination *Destination
	}
	attributed := map[holder]int64{}
	volatile, stages := map[*Destination][]Stage{}, map[*Destination][]Stage{}
	for _, d := range j.Route.Destinations {
		volatile[d], stages[d] = j.volatileChannels(d), d.stages()
	}
	for _, n := range slices.Sorted(maps.Keys(j.lost)) {
		e, d := j.Events[n], j.lost[n]
		kill := j.killAfter(e, stages[d])
		channels, held := heldAt(kill, volatile[d])
		c := unexplained
		switch {
		case j.tallies[slices.Index(j.Route.Destinations, d)].taken[n]:
			c = discarded
		case j.Acknowledges && len(channels) > 0:
			c = inChannel
		case j.Acknowledges:
		case kill == nil:
			c = notTaken
		case e.Done >= kill.Start || e.Outcome == standin.Refused:
			c = whileDown
		case attributed[holder{kill, d}] < held:
			c = inChannel
			attributed[holder{kill, d}]++
		default:
			c = inFlight
		}
		if losses[c] == nil {
			losses[c] = &loss{}
		}
		l := losses[c]
		if l.events = append(l.events, n); kill != nil && !slices.Contains(l.faults, kill) {
			l.faults, l.channels = append(l.faults, kill), distinct(append(l.channels, channels...))
		}
	}
	return losses
}

// volatileChannels are the memory channels on the way to d, but for those behind a source that
// reads again what they lose.
func (j *evaluation) volatileChannels(d *Destination) (channels []Stage) {
	for _, path := range d.paths {
		for i, stage := range path {
			replayed := i == 1 && slices.ContainsFunc(j.Route.Sources, func(s *standin.Source) bool { return s.Rereads })
			if stage.Kind.Has(kinds.InMemory) && !replayed {
				channels = append(channels, stage)
			}
		}
	}
	return distinct(channels)
}

// killAfter is the first kill of one of the stages that was not over when e was sent.
func (j *evaluation) killAfter(e Event, stages []Stage) *Fault {
	for i := range j.Faults {
		f := &j.Faults[i]
		over := f.Up < e.Done
		if j.Acknowledges { // what is acknowledged after a kill has begun is in the next process
			over = f.End < e.Done
		}
		if !over && slices.ContainsFunc(stages, func(s Stage) bool { _, hit := f.Killed[s.Actor()]; return hit }) {
			return f
		}
	}
	return nil
}

// heldAt returns those of the channels that a kill ended, and how many events they held.
func heldAt(kill *Fault, channels []Stage) (killed []Stage, held int64) {
	if kill == nil {
		return nil, 0
	}
	for _, c := range channels {
		if n, hit := kill.Killed[c.Actor()]; hit {
			killed, held = append(killed, c), held+n
		}
	}
	return killed, held
}

func (j *evaluation) describe(c cause, l *loss) string {
	switch c {
	case inChannel:
		var held int64
		for _, f := range l.faults {
			_, n := heldAt(f, l.channels)
			held += n
		}
		return fmt.Sprintf("in memory %s, which held %s just before %s", join(l.channels), events(int(held)), list(l.faults))
	case discarded:
		return "discarded by null " + join(j.Route.NullSinks())
	case inFlight:
		where := "not yet in a channel"
		if slices.ContainsFunc(l.faults, func(f *Fault) bool { return f.Full }) {
			where = "kept out by a full channel"
		}
		return fmt.Sprintf("in flight at %s: sent, but %s, and %s has no acknowledgements", list(l.faults), where, j.Route.Sources[0].Kind)
	case whileDown:
		return fmt.Sprintf("sent while source %s was down after %s: %s has no acknowledgements, so nothing is sent again",
			j.Route.Sources[0].Ref, list(l.faults), j.Route.Sources[0].Kind)
	case notTaken:
		text := fmt.Sprintf("not taken by source %s%s: %s has no acknowledgements, so what does not fit into the socket or the channel is gone",
			j.Route.Sources[0].Ref, j.during(l.events), j.Route.Sources[0].Kind)
		if j.Discarded > 0 {
			text += "; the source counted " + events(int(j.Discarded)) + " as lost"
		}
		return text
	}
	return "acknowledged" + j.during(l.events) + ", and no kill of a memory channel explains their loss"
}

// during names the faults that were in effect while some of the events were being sent.
// If there are kills among them, it names only those.
func (j *evaluation) during(numbers []int) string {
	var faults []*Fault
	for i := range j.Faults {
		f := &j.Faults[i]
		if slices.ContainsFunc(numbers, func(n int) bool { return j.Events[n].Done >= f.Start && j.Events[n].Created <= f.Up }) {
			faults = append(faults, f)
		}
	}
	if len(faults) == 0 {
		return " while no fault was in effect"
	}
	if kills := slices.DeleteFunc(slices.Clone(faults), func(f *Fault) bool { return !isKill(*f) }); len(kills) > 0 {
		faults = kills
	}
	return " during " + list(faults)
}

// luck warns of a kill that cost nothing only because a memory channel had nothing to lose.
func (j *evaluation) luck() (notes []string) {
	for n, d := range j.Route.Destinations {
		if slices.ContainsFunc(j.Classes, func(c Class) bool { return c[n].Copies > 0 && !c[n].Optional }) {
			for i := range j.Faults {
				if channels, _ := heldAt(&j.Faults[i], j.volatileChannels(d)); len(channels) > 0 && j.Faults[i].Kind == chaos.KillNode {
					notes = append(notes, "memory "+join(channels)+" had nothing to lose at the kill; put a fail-sink before it to see what it can lose")
				}
			}
		}
	}
	return distinct(notes)
}

// replaceSource advises a source that loses nothing in place of one without acknowledgements.
func (j *evaluation) replaceSource(afterChannel bool) []string {
	stages := j.Route.Stages()
	source := stages[0]
	lead := ""
	if afterChannel {
		lead = "that alone saves only what has reached the channel; for the rest, "
	}
	fix := []string{
		lead + "have the sender append to a file, and tail it" + change(source, "TAILDIR") + "\n  with filegroups in place of " + ownProperties(source),
		"or send by avro or http with a client that retries",
	}
	for _, d := range j.Route.Destinations {
		if channels := j.volatileChannels(d); !afterChannel && len(channels) > 0 && slices.ContainsFunc(j.Faults, isKill) {
			fix[1] += ", and make " + join(channels) + " a file channel"
			break
		}
	}
	return fix
}

func isKill(f Fault) bool { return f.Kind == chaos.KillNode || f.Kind == chaos.KillActor }

func ownProperties(source Stage) string {
	if source.is(kinds.Source, "exec") {
		return "the command"
	}
	return "the address"
}
