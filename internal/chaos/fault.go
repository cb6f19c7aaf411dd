// Package chaos describes the faults that can be injected into a running node or cluster.
// The admin API, sluice chaos and test files share this vocabulary.
package chaos

import (
	"fmt"
	"strings"
	"time"
)

// Kind is a type of fault.
type Kind string

// The kinds of faults.
const (
	KillActor  Kind = "kill-actor"
	PauseActor Kind = "pause-actor"
	KillNode   Kind = "kill-node"
	PauseNode  Kind = "pause-node"
	Partition  Kind = "partition"
	Delay      Kind = "delay"
	Drop       Kind = "drop"
	SlowDisk   Kind = "slow-disk"
	FillDisk   Kind = "fill-disk"
	FailSink   Kind = "fail-sink"
	ShiftClock Kind = "shift-clock"

	StallDisk     Kind = "stall-disk"
	CorruptRecord Kind = "corrupt-record"
)

// Kinds lists every kind.
func Kinds() []Kind {
	return []Kind{KillActor, PauseActor, KillNode, PauseNode, Partition, Delay, Drop, SlowDisk, StallDisk, FillDisk, CorruptRecord, FailSink, ShiftClock}
}

// TargetsActor reports whether faults of this kind name an actor.
func (k Kind) TargetsActor() bool { return k == KillActor || k == PauseActor || k == FailSink }

// TargetsNetwork reports whether faults of this kind act on the messages between nodes,
// and so need a cluster.
func (k Kind) TargetsNetwork() bool { return k == Partition || k == Delay || k == Drop }

// StopsNode reports whether a node cannot answer while it has a fault of this kind.
func (k Kind) StopsNode() bool { return k == KillNode || k == PauseNode }

// Instant reports whether a fault of this kind happens once. It has no duration, is never
// listed as active, and cannot be healed.
func (k Kind) Instant() bool { return k == CorruptRecord }

// Defaults of the fields that a fault leaves at zero.
const (
	DefaultFor     = 10 * time.Second
	DefaultDelay   = 200 * time.Millisecond
	DefaultPercent = 10
)

// Limits of a fault, and of the number of faults.
const (
	MinFor    = 10 * time.Millisecond
	MaxFor    = time.Hour
	MaxDelay  = 10 * time.Second // also of Jitter
	MaxOffset = 366 * 24 * time.Hour
	MaxNodes  = 64  // names in one fault
	MaxName   = 512 // bytes in a node's name or an actor's path
	MaxActive = 64  // faults at one time
)

// Fault is one fault to inject. Only the fields of its kind may be set.
type Fault struct {
	Kind Kind `json:"kind"`
	// For is how long the fault lasts before it heals by itself.
	For Duration `json:"for,omitempty"`
	// Nodes are the names or ids of the nodes to disturb. Without any, an actor's fault goes to
	// every node that runs the actor, delay and drop go to all nodes, corrupt-record goes to the
	// partition's leader, and the other kinds are accepted only where there is a single node.
	// A partition has Groups instead.
	Nodes []string `json:"nodes,omitempty"`
	// Actor is a path such as agent/a1/sink/k1 (kill-actor, pause-actor, fail-sink).
	Actor string `json:"actor,omitempty"`
	// Groups are the sides of a partition. A single group is cut off from all other nodes;
	// with more, a node in no group still reaches everybody.
	Groups [][]string `json:"groups,omitempty"`
	// OneWay loses only what the first group sends; it still receives (partition).
	OneWay bool `json:"oneWay,omitempty"`
	// From limits delay and drop, which act on what Nodes receive, to these senders.
	From []string `json:"from,omitempty"`
	// Delay is added to each message (delay) or each write and fsync (slow-disk).
	Delay Duration `json:"delay,omitempty"`
	// Disk limits slow-disk and stall-disk to the data disk with this directory.
	Disk string `json:"disk,omitempty"`
	// Jitter is the most that is added to Delay at random, which reorders messages (delay).
	Jitter Duration `json:"jitter,omitempty"`
	// Percent is the share of messages that are lost (drop), or of deliveries that fail (fail-sink).
	Percent float64 `json:"percent,omitempty"`
	// Offset is added to the wall clock, and may be negative (shift-clock).
	Offset Duration `json:"offset,omitempty"`
	// Record is the one whose batch is damaged (corrupt-record).
	Record *Record `json:"record,omitempty"`
	// AcceptLoss allows corrupt-record to destroy the last intact copy.
	AcceptLoss bool `json:"acceptLoss,omitempty"`
}

// Record names a record of a topic.
type Record struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition,omitempty"`
	// Offset is nil for the newest committed record.
	Offset *int64 `json:"offset,omitempty"`
}

// String is like "orders-0 offset 7".
func (r Record) String() string {
	if r.Offset == nil {
		return fmt.Sprintf("%s-%d", r.Topic, r.Partition)
	}
	return fmt.Sprintf("%s-%d offset %d", r.Topic, r.Partition, *r.Offset)
}

// WithDefaults returns f with the defaults of its kind filled in.
func (f Fault) WithDefaults() Fault {
	if f.For == 0 && !f.Kind.Instant() {
		f.For = Duration(DefaultFor)
	}
	if f.Delay == 0 && (f.Kind == Delay || f.Kind == SlowDisk) {
		f.Delay = Duration(DefaultDelay)
	}
	if f.Percent == 0 && f.Kind == Drop {
		f.Percent = DefaultPercent
	}
	if f.Percent == 0 && f.Kind == FailSink {
		f.Percent = 100
	}
	return f
}

// String describes the fault without its duration, as in "drop 10% from n1 on n2".
func (f Fault) String() string {
	words := []string{string(f.Kind)}
	add := func(when bool, format string, args ...any) {
		if when {
			words = append(words, fmt.Sprintf(format, args...))
		}
	}
	sides := make([]string, len(f.Groups))
	for i, group := range f.Groups {
		sides[i] = strings.Join(group, ",")
	}
	add(f.Actor != "", "%s", f.Actor)
	add(f.Disk != "", "%s", f.Disk)
	add(f.Record != nil, "%v", f.Record)
	add(len(sides) > 0, "%s", strings.Join(sides, " | "))
	add(f.OneWay, "(one-way)")
	add(f.Delay != 0, "%v", f.Delay)
	add(f.Jitter != 0, "+ up to %v", f.Jitter)
	add(f.Percent != 0, "%g%%", f.Percent)
	add(f.Offset != 0, "by %v", f.Offset)
	add(len(f.From) > 0, "from %s", strings.Join(f.From, ","))
	add(len(f.Nodes) > 0 && !f.Kind.StopsNode(), "on")
	add(len(f.Nodes) > 0, "%s", strings.Join(f.Nodes, ","))
	return strings.Join(words, " ")
}

// Duration is a time.Duration that is written as text, such as "1m30s".
type Duration time.Duration

// String omits trailing zero units: "1h", not "1h0m0s".
func (d Duration) String() string {
	s := time.Duration(d).String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}

// MarshalText implements encoding.TextMarshaler.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) error {
	parsed, err := time.ParseDuration(string(text))
	if err != nil {
		return fmt.Errorf("%.40q is not a duration; write it like 500ms, 30s or 5m", text)
	}
	*d = Duration(parsed)
	return nil
}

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
