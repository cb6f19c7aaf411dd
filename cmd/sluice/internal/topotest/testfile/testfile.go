// Package testfile reads the YAML files that `sluice test` runs, and checks them
// against the topology that they name. docs/pipelines/testing.md describes the format.
package testfile

import (
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

// File is a test file that has passed every check. Defaults are filled in.
type File struct {
	Path string
	// TopologyPath is the topology's file or directory, relative to the working directory.
	TopologyPath string
	// TopologyFiles are its texts, as load.Files returns them.
	TopologyFiles []flume.File
	// Topology is what they define. If Agent is set, it has no other agent.
	Topology *topologies.Topology
	// Warnings are those of its validation, such as a misspelt property.
	Warnings []topologies.Fault
	Agent    string
	// Env and Sys are what ${env:…} and ${sys:…} see. The environment of the
	// process is not visible, so that a test means the same everywhere.
	Env, Sys map[string]string
	// Lenient and Compat are --lenient and --compat flume.
	Lenient, Compat bool
	Tests           []Test
}

// Test is a behaviour test (Given and Expect are set) or a fault test (Load and
// Guarantees are), never both.
type Test struct {
	Name  string
	Pos   topologies.Pos
	Nodes int // 1 or 3
	// Timeout bounds the wait for events after the last one was sent and the
	// last fault has healed.
	Timeout time.Duration

	Given  []Input
	Expect []Output

	Seed       *uint64 // nil: the runner chooses one
	Load       *Load
	Faults     []Fault
	Guarantees Guarantees
}

// EndpointKind says what an Endpoint is. Its value is the key in the file.
type EndpointKind string

// The kinds of endpoints.
const (
	Source      EndpointKind = "source"
	Sink        EndpointKind = "sink"
	Topic       EndpointKind = "topic"
	DeadLetters EndpointKind = "deadLetters"
)

// Endpoint is a place where events enter or leave the topology. It is comparable.
type Endpoint struct {
	Kind  EndpointKind
	Agent string // "" for a topic
	// Name is that of the component or topic. For dead letters it is the queue's
	// name without the agent: "k1" or "r1.source".
	Name string
}

// ID is "a1/k1", or the name of a topic.
func (e Endpoint) ID() string {
	if e.Agent == "" {
		return e.Name
	}
	return e.Agent + "/" + e.Name
}

// String is "sink a1/k1".
func (e Endpoint) String() string {
	if e.Kind == DeadLetters {
		return "dead letters of " + e.ID()
	}
	return string(e.Kind) + " " + e.ID()
}

// Input is events to send to a source or topic, in order.
type Input struct {
	Pos    topologies.Pos
	To     Endpoint
	Events []Event
}

// Event is one event to send.
type Event struct {
	Pos      topologies.Pos
	Body     string
	Headers  map[string]string
	Key      *string // of a Kafka record
	Subjects Subjects
}

// Subjects name the declared schemas that encode a body and a key, which are then JSON. Either may be "".
type Subjects struct{ Body, Key string }

// Output is all that must arrive at a sink, topic or dead-letter queue. With no
// Events, nothing may arrive.
type Output struct {
	Pos topologies.Pos
	At  Endpoint
	// Or are further sinks that share the events with At, as under load balancing.
	// What arrives at all of them is compared together, in any order.
	Or       []Endpoint
	Events   []Expected
	AnyOrder bool
}

// Places are At and Or.
func (o Output) Places() []Endpoint { return append([]Endpoint{o.At}, o.Or...) }

// Expected describes one event. A nil field matches anything.
type Expected struct {
	Pos  topologies.Pos
	Body *Text
	// Headers must be present and match; other headers are ignored.
	Headers map[string]Text
	// Absent are headers that the event must not have.
	Absent []string
	// Path is a glob for the file's path as the topology names it, not the stand-in's.
	Path         *Text
	Topic, Key   *Text
	Code, Reason *Text // of a dead letter
}

// Text matches a string: by Pattern if that is set, or else exactly.
type Text struct {
	Value   string // as written: the string, the regular expression or the glob
	Pattern *regexp.Regexp
}

// Matches reports whether s is what t describes.
func (t Text) Matches(s string) bool {
	if t.Pattern != nil {
		return t.Pattern.MatchString(s)
	}
	return s == t.Value
}

// Guarantees are what a fault test asserts. At least one is set.
type Guarantees struct {
	Pos topologies.Pos
	// Lost and Duplicates are upper bounds; nil is not checked.
	Lost, Duplicates *int
	OrderPerKey      bool
	// Recovery bounds the time from the end of a fault until events arrive again;
	// 0 is not checked.
	Recovery time.Duration
}

// Fault is one entry of a test's schedule.
type Fault struct {
	Pos topologies.Pos
	// At is when the fault starts, from the start of the load. If Every is set, it
	// repeats at about that interval until the load ends, and At is its first time.
	At, Every time.Duration
	// Spec has its defaults filled in, and For is at most Every. Nodes are called n1, n2
	// and n3. Where Actor, Nodes or Groups is needed and empty, the seed chooses it.
	Spec chaos.Fault
}

// Load is the events that a fault test generates.
type Load struct {
	Subjects Subjects
	Pos      topologies.Pos
	To       Endpoint // a source or a topic
	// Arrives are the sinks and topics at which every event must arrive. If it is
	// empty, the runner derives them from the topology.
	Arrives  []Endpoint
	Rate     int // events per second
	Duration time.Duration
	Keys     int
	// Body and Headers are templates; see Event. Body has {{id}} exactly once.
	Body    string
	Headers map[string]string
}

// Event fills in the templates for one event. id is the runner's stamp, by which it
// finds the event again in whatever arrives; it must need no quoting in JSON.
// seq counts the events from 0, and key is below Keys.
func (l *Load) Event(id string, seq, key int, now time.Time) (body string, headers map[string]string) {
	fill := strings.NewReplacer(
		"{{id}}", id,
		"{{seq}}", strconv.Itoa(seq),
		"{{key}}", strconv.Itoa(key),
		"{{time}}", now.UTC().Format("2006-01-02T15:04:05.000Z"),
		"{{millis}}", strconv.FormatInt(now.UnixMilli(), 10),
	)
	if len(l.Headers) > 0 {
		headers = make(map[string]string, len(l.Headers))
		for name, value := range l.Headers {
			headers[name] = fill.Replace(value)
		}
	}
	return fill.Replace(l.Body), headers
}
