package source

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/persistence/deadletter"
)

// This file decides which of a source's interceptors a dead letter has passed. A deployment may
// have renamed, changed, added or removed some since the letter was written.

// passage is whether a letter has passed one interceptor of the current chain.
type passage int

const (
	notPassed passage = iota
	passed
	passedOther // it has passed this interceptor with other settings, or with unknown ones
)

// ErrMasking refuses a letter whose redrive would hash values twice, or leave them in clear.
var ErrMasking = errors.New("the source's masking has changed")

// passages has one for each step of chain.
func passages(chain []deadletter.Step, l *deadletter.Letter) []passage {
	if l.Chain == nil {
		return passagesByName(chain, l)
	}
	all := make([]passage, len(chain))
	for i, former := range formerSteps(chain, l.Chain) {
		switch {
		case former == nil || !slices.Contains(l.Passed, former.Name):
		case former.Digest == chain[i].Digest:
			all[i] = passed
		default:
			all[i] = passedOther
		}
	}
	return all
}

// formerSteps returns for each step of chain what it was in before; nil if it is new. Settings
// count more than names, as inserting an interceptor renumbers names such as i1 and i2.
func formerSteps(chain, before []deadletter.Step) []*deadletter.Step {
	former := make([]*deadletter.Step, len(chain))
	taken := make([]bool, len(before))
	pair := func(same func(is, was deadletter.Step) bool) {
		for i := range chain {
			for k := range before {
				if former[i] == nil && !taken[k] && same(chain[i], before[k]) {
					former[i] = &before[k]
					taken[k] = true
				}
			}
		}
	}
	pair(func(is, was deadletter.Step) bool { return is == was })
	pair(func(is, was deadletter.Step) bool { return is.Digest == was.Digest })
	pair(func(is, was deadletter.Step) bool { return is.Name == was.Name && is.Kind == was.Kind })

	// The rest were renamed and changed at once, unless some of their kind were added or removed.
	added := map[string]int{}
	for _, is := range chain {
		added[is.Kind]++
	}
	for _, was := range before {
		added[was.Kind]--
	}
	pair(func(is, was deadletter.Step) bool { return is.Kind == was.Kind && added[is.Kind] == 0 })
	return former
}

func namesOf(chain []deadletter.Step) []string {
	names := make([]string, len(chain))
	for i, step := range chain {
		names[i] = step.Name
	}
	return names
}

// resumption is the way of a redriven letter through a chain.
type resumption struct {
	skipped []bool // by interceptor
	// reparse says that the letter is a line that a parse interceptor has marked as unparsed. The
	// line itself goes on, at that interceptor.
	reparse bool
}

// resume plans a redrive. A masking interceptor whose settings have changed runs again, since it
// may hide more. One that hashes cannot: it refuses the letter, or is skipped if unredacted is set.
func resume(chain []deadletter.Step, l *deadletter.Letter, unredacted bool) (resumption, error) {
	all := passages(chain, l)
	r := resumption{skipped: make([]bool, len(chain))}
	if _, unparsed := interceptor.UnparsedLine(l); unparsed {
		for i, step := range slices.Backward(chain) {
			if step.Kind == "parse" && all[i] != notPassed {
				clear(all[i:])
				r.reparse = true
				break
			}
		}
	}
	masks := false
	for i, step := range chain {
		switch {
		case all[i] == passedOther && step.Hashes && !unredacted:
			return r, fmt.Errorf("%w: the event has passed interceptor %s with other settings, and would be hashed twice; "+
				"restore those settings and put new rules into a further interceptor, or skip it with --unredacted", ErrMasking, step.Name)
		case all[i] == notPassed, all[i] == passedOther && step.Masks && !step.Hashes:
			masks = masks || step.Masks
		default:
			r.skipped[i] = true
		}
	}
	if name := l.AwaitedMasking(); name != "" && !masks && !unredacted {
		return r, fmt.Errorf("%w: the event has not passed interceptor %s, which is gone; deploy it again, or confirm with --unredacted", ErrMasking, name)
	}
	return r, nil
}

// unmasked reports whether l has not passed a masking interceptor, of its own time or of chain.
func unmasked(chain []deadletter.Step, l *deadletter.Letter) bool {
	for i, p := range passages(chain, l) {
		if chain[i].Masks && p != passed {
			return true
		}
	}
	return l.AwaitedMasking() != ""
}

// Unmasked returns a test for the source's letters that may hold what it masks.
func (r Ref) Unmasked() func(*deadletter.Letter) bool {
	chain := interceptor.Steps(r.spec.Settings)
	return func(l *deadletter.Letter) bool { return unmasked(chain, l) }
}

// Masks reports whether the source has a masking interceptor.
func (r Ref) Masks() bool {
	return slices.ContainsFunc(interceptor.Steps(r.spec.Settings), func(step deadletter.Step) bool { return step.Masks })
}

// SameWay reports whether two letters can be redriven in one batch.
func SameWay(a, b *deadletter.Letter) bool {
	_, aUnparsed := interceptor.UnparsedLine(a)
	_, bUnparsed := interceptor.UnparsedLine(b)
	samePassed := slices.Equal(a.Passed, b.Passed) && (a.Passed == nil) == (b.Passed == nil)
	return a.Origin == b.Origin && samePassed && slices.Equal(a.Chain, b.Chain) && aUnparsed == bUnparsed
}
