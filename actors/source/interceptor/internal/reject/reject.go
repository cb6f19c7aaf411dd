// Package reject applies what the user chose for events that an interceptor cannot process.
package reject

import (
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// DeadLetters is interceptor.DeadLetters.
type DeadLetters interface {
	Add(batch *record.Slab, i int, code, reason string)
}

// Counter is implemented by the DeadLetters of a running source, whose health shows rejected events.
type Counter interface {
	// CountRejected counts an event that is kept or dropped. Add counts the others.
	CountRejected(code string)
}

// Action is the value of a property such as onInvalid.
type Action string

// The actions.
const (
	Keep       Action = "keep"
	Drop       Action = "drop"
	DeadLetter Action = "deadletter"
)

// Policy is an Action with what it needs.
type Policy struct {
	Action  Action
	letters DeadLetters
	counter Counter // may be nil
}

// Read returns the policy that a property names. Without letters, DeadLetter keeps the event:
// a chain that is built outside a source must not lose it.
func Read(s topologies.Settings, property string, letters DeadLetters) Policy {
	p := Policy{Action: Action(strings.ToLower(strings.TrimSpace(s.String(property)))), letters: letters}
	p.counter, _ = letters.(Counter)
	switch p.Action {
	case Keep, Drop:
	case DeadLetter:
		if letters == nil {
			p.Action = Keep
		}
	default:
		s.Fail(property, fmt.Sprintf("%q is none of keep, drop and deadletter", p.Action))
	}
	return p
}

// Apply handles record i and reports whether it stays in the batch. reason is only called for
// a dead letter.
func (p Policy) Apply(batch *record.Slab, i int, code string, reason func() string) (keep bool) {
	if p.Action == DeadLetter {
		p.letters.Add(batch, i, code, reason())
	} else if p.counter != nil && !p.isOptional(code) {
		p.counter.CountRejected(code)
	}
	return p.Action == Keep
}

// isOptional reports whether the event only lacks a field that it need not have.
func (p Policy) isOptional(code string) bool { return p.Action == Keep && code == "missing_field" }

// Withhold is the policy for events that must not pass. Without letters it drops them.
func Withhold(letters DeadLetters) Policy {
	if letters == nil {
		return Policy{Action: Drop}
	}
	return Policy{Action: DeadLetter, letters: letters}
}

// ReadMasking is Read for an interceptor that masks: chosen keeps an event only if the user
// asked for that, and strict never does.
func ReadMasking(s topologies.Settings, property string, letters DeadLetters) (chosen, strict Policy) {
	chosen = Read(s, property, letters)
	switch Action(strings.ToLower(strings.TrimSpace(s.String(property)))) {
	case Drop:
		return chosen, chosen
	case Keep:
		return chosen, Withhold(letters)
	}
	return Withhold(letters), Withhold(letters)
}
