package verdict

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// FirstEventTime is how long a changed source may take to find events again before it counts as failing.
const FirstEventTime = 5 * time.Second

var (
	// tuning matches the properties of a source that decide neither what it finds nor what it passes on.
	tuning = regexp.MustCompile(`(?i)^(channels|headers?\..*|[^.]*(batch|backoff|timeout|interval|threads|delay)[^.]*)$`)
	// filtering matches those that decide only the latter.
	filtering = regexp.MustCompile(`^(interceptors|selector|[a-zA-Z]+Header(Key)?)\b`)
)

// checkInput finds the sources that had input before the change, and have none now.
func (v *Verdict) checkInput(before, now Snapshot, plan topologies.Plan, elapsed time.Duration) {
	had, has := sourcesByPath(before), sourcesByPath(now)
	for _, c := range plan.Changes {
		was, ran := had[c.Before()]
		if c.Category != kinds.Source || !ran {
			continue
		}
		paths := successors(c, was.Kind, plan, has)
		change := sourceChange{was: was, at: before.At, newInput: c.Action == topologies.Stop || edits(plan, c, decidesInput)}
		for _, e := range plan.Edits {
			if group, ok := strings.CutPrefix(e.Property, "filegroups."); ok && e.Part == c.Part() && e.Old != "" {
				change.editedGroups = append(change.editedGroups, group)
			}
		}
		var lost string
		for _, path := range paths {
			if lost = change.lost(has[path]); lost == "" {
				break
			}
		}
		if lost == "" {
			continue
		}
		f := Finding{paths[0], lost + "; check its settings, " + ifIntended, agent.Backoff}
		if elapsed < FirstEventTime {
			f.Reason, f.State = "waiting for its first events", agent.Starting
		}
		v.notRunning(f)
	}
}

func decidesInput(property string) bool {
	return !tuning.MatchString(property) && !filtering.MatchString(property)
}

func edits(plan topologies.Plan, c topologies.Change, such func(property string) bool) bool {
	return slices.ContainsFunc(plan.Edits, func(e topologies.Edit) bool { return e.Part == c.Part() && such(e.Property) })
}

// successors are the sources that now run in the place of the one that c changes, unless only its tuning differs.
func successors(c topologies.Change, kind string, plan topologies.Plan, has map[string]agent.SourceStatus) (paths []string) {
	if c.Action != topologies.Stop {
		_, runs := has[c.Part()]
		if runs && edits(plan, c, func(property string) bool { return !tuning.MatchString(property) }) {
			return []string{c.Part()}
		}
		return nil
	}
	for _, other := range plan.Changes {
		if s, runs := has[other.Part()]; runs && other.Action == topologies.Start && (s.Kind == kind || other.Agent == c.Agent && readsAtOnce(s)) {
			paths = append(paths, other.Part())
		}
	}
	return paths
}

// readsAtOnce is false for a source that waits for senders, which may be moved to it later.
func readsAtOnce(s agent.SourceStatus) bool { return s.Files != nil }

// sourceChange is a source as it was when it was changed.
type sourceChange struct {
	was agent.SourceStatus
	at  time.Time
	// newInput says that it may now read something else. Otherwise a lack of events means an idle application.
	newInput bool
	// editedGroups are the file groups that had another pattern.
	editedGroups []string
}

// lost describes the input that the source no longer has; "" if none, or if that is unknown.
func (c sourceChange) lost(is agent.SourceStatus) string {
	if group := c.lostGroup(is); group != "" {
		return "it was reading files, and now finds none for file group " + group
	}
	switch {
	case !c.was.Busy, is.State != agent.Running, is.BlockedBy != "", is.Ledger.Delivered > 0:
	case is.Ledger.Dropped > 0:
		return "it was busy, and now drops every event"
	case c.newInput:
		return "it was busy, and now finds no events"
	}
	return ""
}

// lostGroup names a file pattern that has begun to match nothing, if the source has lost files by that.
func (c sourceChange) lostGroup(is agent.SourceStatus) string {
	was := c.was.Files
	if !c.newInput || c.at.Sub(c.was.LastEvent) >= Recent || was == nil || is.Files == nil {
		return ""
	}
	for _, group := range is.Files.EmptyGroups {
		if !slices.Contains(was.EmptyGroups, group) && (is.Files.Count < was.Count || slices.Contains(c.editedGroups, group)) {
			return group
		}
	}
	return ""
}

func sourcesByPath(s Snapshot) map[string]agent.SourceStatus {
	sources := map[string]agent.SourceStatus{}
	for _, a := range s.Agents {
		for _, source := range a.Sources {
			sources[topologies.Change{Agent: a.Name, Category: kinds.Source, Name: source.Name}.Part()] = source
		}
	}
	return sources
}

// Filtering is what the interceptors and the selector of one source have dropped.
type Filtering struct {
	Path   string
	Events int64
	// Since is the source's latest start. The count may lack events from before.
	Since time.Time
	Rules []string // such as "i1: 40"
}

// On describes it for the node that runs the source.
func (f Filtering) On(node string) string {
	since := f.Since.Format(time.RFC3339)
	if f.Events == 0 {
		return fmt.Sprintf("any events that %s on %s filtered out before it started at %s; there were none since", f.Path, node, since)
	}
	return fmt.Sprintf("%s on %s filtered out at least %s (%s) since %s; to read them again, see sluice source rewind",
		f.Path, node, plural.Count(f.Events, "event"), strings.Join(f.Rules, ", "), since)
}

// FilteredBefore returns the Filtering of the sources that plan replaces. s is from before it is applied.
// A source whose rules change is there even with a count of 0, which may follow from a restart.
func FilteredBefore(s Snapshot, plan topologies.Plan) []Filtering {
	return filtered(s, plan, topologies.Change.Before)
}

// FilteredAfter returns the Filtering of the sources that plan has started, if they have dropped events.
func FilteredAfter(s Snapshot, plan topologies.Plan) []Filtering {
	return slices.DeleteFunc(filtered(s, plan, topologies.Change.Part), func(f Filtering) bool { return f.Events == 0 })
}

func filtered(s Snapshot, plan topologies.Plan, pathOf func(topologies.Change) string) (all []Filtering) {
	sources := sourcesByPath(s)
	for _, c := range plan.Changes {
		source, runs := sources[pathOf(c)]
		if !runs || c.Action == topologies.Keep {
			continue
		}
		f := Filtering{Path: pathOf(c), Since: source.Started}
		for _, rule := range slices.Sorted(maps.Keys(source.Dropped)) {
			if events := source.Dropped[rule]; events > 0 && !strings.HasPrefix(rule, "optional channel ") { // those are copies
				f.Events += events
				f.Rules = append(f.Rules, fmt.Sprintf("%s: %d", rule, events))
			}
		}
		if f.Events > 0 || edits(plan, c, filtering.MatchString) {
			all = append(all, f)
		}
	}
	return all
}
