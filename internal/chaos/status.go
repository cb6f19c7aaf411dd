package chaos

import "time"

// Active is a fault that is in effect.
type Active struct {
	ID string `json:"id"`
	// Fault has its defaults filled in and its nodes by name.
	Fault Fault `json:"fault"`
	// Summary is Fault.String.
	Summary string `json:"summary"`
	// Nodes are where it is in effect.
	Nodes   []string  `json:"nodes"`
	Started time.Time `json:"started"`
	// SecondsLeft is the time until it heals by itself.
	SecondsLeft float64 `json:"secondsLeft"`
	// WakeSockets has, by node, the Unix socket that ends a kill-node or pause-node early.
	// Only a process on that node's machine can reach it.
	WakeSockets map[string]string `json:"wakeSockets,omitempty"`
}

// Left is SecondsLeft as a duration.
func (a Active) Left() time.Duration { return time.Duration(a.SecondsLeft * float64(time.Second)) }

// Status lists the faults of a cluster.
type Status struct {
	// Faults are ordered by their start.
	Faults []Active `json:"faults"`
	// Unreachable are the nodes that did not answer.
	Unreachable []string `json:"unreachable,omitempty"`
}

// HealRequest names the fault to end.
type HealRequest struct {
	// ID is empty for all faults.
	ID string `json:"id,omitempty"`
}

// HealResult is the outcome of a HealRequest.
type HealResult struct {
	Healed []Active `json:"healed"`
	// Remaining are killed or paused nodes that could not be reached. They end when their time is up.
	Remaining []Active `json:"remaining,omitempty"`
	// Unreachable are further nodes that did not answer, and may still have faults.
	Unreachable []string `json:"unreachable,omitempty"`
}
