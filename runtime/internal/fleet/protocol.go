package fleet

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
)

// Protocol numbers the format of frames and calls. A node refuses a host with another.
const Protocol = 1

// Limits of the protocol.
const (
	MaxHosts       = 5000
	MaxReportBytes = 64 << 10
	MaxComponents  = 200 // in a report; also its agents, topologies and topics
	MaxStopped     = 50  // topologies that a host remembers after they were taken from it
	MaxProblems    = 20
	MaxBatchBytes  = 8 << 20
	MaxCalls       = 16 // that a host has in flight
	// MinReportGap is the least average time between two reports of a host.
	MinReportGap = 200 * time.Millisecond
	// CallTimeout is how long a host waits for an answer, while nothing moves, before it reconnects.
	CallTimeout = 30 * time.Second
	// HandshakeTimeout includes the time that a host waits for its turn.
	HandshakeTimeout = time.Minute
	// SilentAfter is how long a host may be away before that is a failure.
	SilentAfter = time.Minute
)

// Op is the kind of a Frame. The numbers go over the wire.
type Op byte

// A host's calls, with their arguments and results.
const (
	OpHello    Op = 1 // Hello, HelloResponse
	OpReport   Op = 2 // Report, Orders
	OpTopic    Op = 3 // Partition, TopicInfo
	OpPosition Op = 4 // Partition, int64
	OpAppend   Op = 5 // Partition and a batch, the time.Duration that a quota still has the host wait
	OpSchema   Op = 8 // a path of the schema registry as data, schema.Relayed
	OpStop     Op = 9 // neither; it returns once the last report is stored
)

// Frames that are not calls.
const (
	OpResult  Op = 16
	OpError   Op = 17 // a CallError
	OpChanged Op = 18 // asks the host to report now
	OpPing    Op = 19 // the host echoes it
	OpSegment Op = 20 // of the tunnel to the host's admin API
	OpBusy    Op = 21 // the call was not begun, and is to be repeated
	OpPart    Op = 22 // a part of another frame, or its acknowledgement; see package mux
)

// Frame is the payload of a NATS message between a host and its node.
type Frame struct {
	Op         Op
	Call       uint32
	JSON, Data []byte
}

const frameHeaderBytes = 9

// Encode returns the wire form of f.
func (f Frame) Encode() []byte {
	return f.appendTo(make([]byte, 0, frameHeaderBytes+len(f.JSON)+len(f.Data)))
}

func (f Frame) appendTo(b []byte) []byte {
	b = binary.BigEndian.AppendUint32(append(b, byte(f.Op)), f.Call)
	b = binary.BigEndian.AppendUint32(b, uint32(len(f.JSON)))
	return append(append(b, f.JSON...), f.Data...)
}

// DecodeFrame reads what Encode wrote. The frame refers to b.
func DecodeFrame(b []byte) (f Frame, ok bool) {
	if len(b) < frameHeaderBytes {
		return f, false
	}
	n, rest := binary.BigEndian.Uint32(b[5:]), b[frameHeaderBytes:]
	if uint64(n) > uint64(len(rest)) {
		return f, false
	}
	return Frame{Op(b[0]), binary.BigEndian.Uint32(b[1:]), rest[:n], rest[n:]}, true
}

// SegmentFrame wraps a segment of a tunnel.
func SegmentFrame(s tunnel.Segment) Frame {
	data, _ := s.AppendBinary(nil) // it cannot fail
	return Frame{Op: OpSegment, Data: data}
}

const upPrefix = "up."

// Subjects returns the only subjects that a NATS client may publish and subscribe to.
func Subjects(client uint64) (up, down string) {
	id := strconv.FormatUint(client, 10)
	return upPrefix + id, "down." + id
}

// CallError is a call that the node has answered with an error.
type CallError struct {
	Text string `json:"text"`
	// Permanent says that a retry is useless until somebody acts.
	Permanent bool `json:"permanent,omitempty"`
	// Removed says that the cluster knows the host to be removed.
	Removed bool `json:"removed,omitempty"`
}

func (e *CallError) Error() string { return e.Text }

// Refuse returns a permanent CallError.
func Refuse(format string, args ...any) error {
	return &CallError{Text: fmt.Sprintf(format, args...), Permanent: true}
}

// IsRefusal reports whether err is a permanent CallError.
func IsRefusal(err error) bool {
	e, ok := errors.AsType[*CallError](err)
	return ok && e.Permanent
}

// Refusals. A host infers the last from a failed NATS login, which carries no reason.
var (
	ErrRemoved      = Refuse("this host was removed from the fleet; to join again, put a new token in its --token-file")
	ErrUnknownToken = Refuse("the cluster does not know this join token; create one with sluice fleet token create")
)

// Hello is a connection's first call. The host's name, secret and token are in the NATS login.
type Hello struct {
	Protocol int               `json:"protocol"`
	Release  release.Number    `json:"release,omitempty"`
	Version  string            `json:"version"`
	Labels   map[string]string `json:"labels,omitempty"`
	Local    bool              `json:"local,omitempty"`
	// JoinedWith is the id of the token that the host has already exchanged.
	JoinedWith string `json:"joinedWith,omitempty"`
	// Parts says that the host takes OpPart, as it must.
	Parts bool `json:"parts,omitempty"`
	// FormerDigest is that of the secret that the host had under another certificate.
	FormerDigest string `json:"formerDigest,omitempty"`
	Membership
}

// check refuses a host that the node cannot serve. version is the host's, and own the node's.
func (h Hello) check(version, own string) error {
	if protocol := h.protocol(); protocol != Protocol {
		behind := map[bool]string{true: "host", false: "cluster"}[protocol < Protocol]
		return Refuse("the host's sluice %s has fleet protocol %d, and the cluster's %s has %d; upgrade the %s", version, protocol, own, Protocol, behind)
	}
	if err := checkRelease(h.Release, h.Parts); err != nil {
		return Refuse("the cluster (sluice %s) cannot serve the host (sluice %s): %v", own, version, err)
	}
	return nil
}

// Membership is what a host remembers for a cluster that may lose it.
type Membership struct {
	Generation Generation `json:"generation,omitzero"` // the last that has welcomed it
	Joined     time.Time  `json:"joined,omitzero"`     // by the cluster's clock
	Removed    bool       `json:"removed,omitempty"`
	Ephemeral  bool       `json:"ephemeral,omitempty"` // as its token is
}

// HelloResponse answers a Hello.
type HelloResponse struct {
	Welcome
	Membership
	Release release.Number `json:"release,omitempty"`
	// Parts says that the node takes OpPart, as it must.
	Parts bool `json:"parts,omitempty"`
}

// Check refuses a node that the host cannot work with.
func (g HelloResponse) Check() error {
	if err := checkRelease(g.Release, g.Parts); err != nil {
		return Refuse("this host cannot work with the node: %v", err)
	}
	return nil
}

// Welcome is what a host was granted.
type Welcome struct {
	Token  string            `json:"token"` // the id
	Labels map[string]string `json:"labels,omitempty"`
	// FirstProducer is the first of the host's ProducersPerHost sink producer numbers.
	FirstProducer int64 `json:"firstProducer"`
}

// ProducersPerHost is large enough for a host to pick its numbers at random.
const ProducersPerHost = 1 << 24

// Orders answer a Report.
type Orders struct {
	Interval time.Duration `json:"interval"` // until the next report
	// Assigned identifies Topologies, which are left out if the report had the same.
	Assigned   string       `json:"assigned"`
	Topologies []Assignment `json:"topologies,omitempty"`
	Warnings   []string     `json:"warnings,omitempty"`
}

// Assignment is one host's part of a topology.
type Assignment struct {
	Topology string `json:"topology"`
	Release
	// Trial says that the version's rollout is still running.
	Trial bool `json:"trial,omitempty"`
	// Keep has the host run its last good version instead, which is newer than the cluster's.
	Keep bool `json:"keep,omitempty"`
}

// Partition is the argument of the calls that write to topics.
type Partition struct {
	Topic    string `json:"topic"`
	Index    int32  `json:"index,omitempty"`
	Producer int64  `json:"producer,omitempty"`
	AcksAll  bool   `json:"acksAll,omitempty"`
}

// TopicInfo is what a sink needs to build batches for a topic.
type TopicInfo struct {
	ID              [16]byte      `json:"id"`
	Partitions      int32         `json:"partitions"`
	MaxMessageBytes int           `json:"maxMessageBytes"`
	Compact         bool          `json:"compact"`
	LogAppendTime   bool          `json:"logAppendTime"`
	TimestampBefore time.Duration `json:"timestampBefore"`
	TimestampAfter  time.Duration `json:"timestampAfter"`
	NowMs           int64         `json:"nowMs"` // which those two are measured from
	Schemas         schema.Rules  `json:"schemas,omitzero"`
}

var hostName = regexp.MustCompile(`^[A-Za-z0-9][\w.-]{0,127}$`)

// CheckHostName refuses a name that is unfit for a path, a principal or a terminal.
func CheckHostName(name string) error {
	if !hostName.MatchString(name) {
		return Refuse("host name %.140q: want at most 128 letters, digits and . _ -; choose one with --host-name", name)
	}
	return nil
}

// encode is for this package's types, which always encode.
func encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}
