// Package verdict checks whether a deployment works where it was applied. Nodes and edge hosts
// both use it, so that a version passes or fails alike on either.
package verdict

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/topologies"
)

// Snapshot is a node or a host at one moment.
type Snapshot struct {
	At     time.Time
	Agents []agent.Status
	// NotRunning are the agents and components that keep it from being ready, by path.
	NotRunning map[string]Finding
	// LastLetter is when each agent that has dead letters made the last one.
	LastLetter map[string]time.Time
}

// Finding is something about one agent or component.
type Finding struct {
	Path   string // as topologies.Change.Part, or agent/NAME
	Reason string
	State  agent.State
}

func (f Finding) String() string { return f.Path + ": " + f.Reason }

// Verdict is what can be said of a change so far. It works if the first four are empty.
type Verdict struct {
	// Failing is what the change has broken, and Pending what has yet to show that it works.
	Failing, Pending []Finding
	// AsBefore are changed components that fail as they did before, and so tell nothing.
	AsBefore []Finding
	// Paused are components of changed agents through which no events pass.
	Paused []Finding
	// Unrelated are failures and pauses of components that the change has left alone.
	Unrelated []Finding
}

// Check compares the agents of now that plan names with what they were before it was applied,
// elapsed ago.
func Check(before, now Snapshot, plan topologies.Plan, elapsed time.Duration) Verdict {
	v := CheckComponents(before, now, plan)
	v.checkRejections(before, now, plan, elapsed)
	for _, a := range now.Agents {
		if changesAgent(plan, a.Name) {
			v.checkLetters(before, a, cmp.Or(plan.RenamedAgents()[a.Name], a.Name), elapsed)
		}
	}
	v.checkInput(before, now, plan, elapsed)
	return v
}

func changesAgent(plan topologies.Plan, name string) bool {
	return slices.ContainsFunc(plan.Changes, func(c topologies.Change) bool { return c.Agent == name && c.Action != topologies.Keep })
}

// CheckComponents is Check without the flow of events, which a rollback is meant to change back.
func CheckComponents(before, now Snapshot, plan topologies.Plan) (v Verdict) {
	for _, a := range now.Agents {
		changes := slices.DeleteFunc(slices.Clone(plan.Changes), func(c topologies.Change) bool { return c.Agent != a.Name })
		changed := changesAgent(plan, a.Name)
		for _, c := range changes {
			if c.Action != topologies.Stop {
				v.checkComponent(before, now, c, changed)
			}
		}
		if len(changes) > 0 {
			v.notePaused(a, changed)
		}
		if f, down := now.NotRunning["agent/"+a.Name]; down && changed {
			v.notRunning(f)
		}
	}
	return v
}

func (v *Verdict) checkComponent(before, now Snapshot, c topologies.Change, agentChanged bool) {
	is, down := now.NotRunning[c.Part()]
	was, wasDown := before.NotRunning[c.Before()]
	switch {
	case !down:
	case !Begins(c) && (wasDown || !agentChanged):
		v.Unrelated = append(v.Unrelated, is)
	case wasDown && fails(is) && sameReason(was.Reason, is.Reason):
		v.AsBefore = append(v.AsBefore, is)
	default:
		v.notRunning(is)
	}
}

func (v *Verdict) notRunning(f Finding) {
	if fails(f) {
		v.Failing = append(v.Failing, f)
	} else {
		v.Pending = append(v.Pending, f)
	}
}

func (v *Verdict) notePaused(a agent.Status, changed bool) {
	note := func(category string, p agent.Part) {
		f := Finding{"agent/" + a.Name + "/" + category + "/" + p.Name, p.Reason, p.State}
		if p.Paused && changed {
			v.Paused = append(v.Paused, f)
		} else if p.Paused {
			v.Unrelated = append(v.Unrelated, f)
		}
	}
	for _, s := range a.Sources {
		note("source", s.Part)
	}
	for _, k := range a.Sinks {
		note("sink", k.Part)
	}
}

// Recent is for how long an event or a dead letter says what is normal for an agent.
const Recent = 10 * time.Minute

const ifIntended = "and if that is intended, deploy with --no-wait"

// Begins reports whether c starts a component, for the first time or again.
func Begins(c topologies.Change) bool {
	return c.Action == topologies.Start || c.Action == topologies.Restart
}

func fails(f Finding) bool { return f.State == agent.Backoff || f.State == agent.Failed }

var numbers = regexp.MustCompile(`\d+`)

// sameReason ignores counts, times and ephemeral ports.
func sameReason(a, b string) bool {
	return numbers.ReplaceAllString(a, "") == numbers.ReplaceAllString(b, "")
}

// Budget is how many of its hosts or nodes a deployment may skip:
// a number, or a percentage that is rounded up. The zero value is DefaultBudget.
type Budget string

// DefaultBudget lets a small fleet lose one host, and a large one survive a scale-in.
const DefaultBudget Budget = "25%"

// ParseBudget reads the option of a deployment, which may be empty.
func ParseBudget(text string) (Budget, error) {
	digits, percent := strings.CutSuffix(cmp.Or(text, string(DefaultBudget)), "%")
	if n, err := strconv.ParseUint(digits, 10, 31); err != nil || percent && n > 100 {
		return "", fmt.Errorf("failure budget %.40q: want a number or a percentage, such as 3 or 10%%", text)
	}
	return Budget(text), nil
}

// Of returns the budget as a count, given the total of hosts or nodes.
func (b Budget) Of(all int) int {
	digits, percent := strings.CutSuffix(string(cmp.Or(b, DefaultBudget)), "%")
	n, _ := strconv.Atoi(digits) // ParseBudget has checked it
	if percent {
		return (all*n + 99) / 100
	}
	return n
}
