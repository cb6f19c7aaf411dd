package reject

import (
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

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
