package verdict

import (
	"regexp"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// firstEventTime is how long a changed source may take to find events again before it counts as failing.
const firstEventTime = 5 * time.Second

// tuning matches the properties that do not decide what a source finds.
var tuning = regexp.MustCompile(`(?i)^(channels|headers?\..*|.*(batch|backoff|timeout|interval|threads|delay).*)$`)

// judgeInput finds the sources that had input before the change, and have none now.
func (v *Verdict) judgeInput(before, now Snapshot, plan topologies.Plan, elapsed time.Duration) {
	had, has := sourcesByPart(before), sourcesByPart(now)
	for _, c := range plan.Changes {
		was, ran := had[c.Before()]
		if c.Category != kinds.Source || !ran {
			continue
		}
		parts := successors(c, was.Kind, plan, has)
		if len(parts) == 0 {
			continue
		}
		var lost string
		for _, part := range parts {
			if lost = lostInput(was, has[part], before.At); lost == "" {
				break
			}
		}
		if lost == "" {
			continue
		}
		f := Finding{parts[0], lost + "; check its settings, " + ifIntended, agent.Backoff}
		if elapsed < firstEventTime {
			f.Reason, f.State = "waiting for its first events", agent.Starting
		}
		v.notRunning(f)
	}
}

// successors are the sources that now read in the place of the one that c changes, if they may
// find something else than it did.
func successors(c topologies.Change, kind string, plan topologies.Plan, has map[string]agent.SourceStatus) (parts []string) {
	if c.Action != topologies.Stop {
		_, runs := has[c.Part()]
		edited := slices.ContainsFunc(plan.Edits, func(e topologies.Edit) bool { return e.Part == c.Part() && !tuning.MatchString(e.Property) })
		if runs && edited {
			return []string{c.Part()}
		}
		return nil
	}
	for _, other := range plan.Changes {
		if s, runs := has[other.Part()]; runs && other.Action == topologies.Start && s.Kind == kind {
			parts = append(parts, other.Part())
		}
	}
	return parts
}

// lostInput says what is lacks of the input that was had; "" if nothing, or if it cannot be told.
func lostInput(was, is agent.SourceStatus, changed time.Time) string {
	switch {
	case is.State != agent.Running, is.BlockedBy != "", is.Ledger.Delivered > 0:
	case was.Busy && is.Ledger.Dropped > 0:
		return "it was busy, and now drops every event"
	case is.Kind == "taildir" && changed.Sub(was.LastEvent) < Recent && was.Files != nil && was.Files.Count > 0 && is.Files != nil && is.Files.Count == 0:
		return "it was reading files, and now finds none"
	case was.Busy:
		return "it was busy, and now finds no events"
	}
	return ""
}

func sourcesByPart(s Snapshot) map[string]agent.SourceStatus {
	sources := map[string]agent.SourceStatus{}
	for _, a := range s.Agents {
		for _, source := range a.Sources {
			sources[topologies.Change{Agent: a.Name, Category: kinds.Source, Name: source.Name}.Part()] = source
		}
	}
	return sources
}
