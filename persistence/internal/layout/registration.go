package layout

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/keys"
	"github.com/sluicehq/sluice/persistence/record"
)

// Registration is what the store keeps of a log in its list of logs.
type Registration struct {
	Name    string
	Flush   Policy
	State   [][]byte
	Deleted bool
}

const (
	logLive    = 0
	logDeleted = 1
)

func (r Registration) Encode() []byte {
	b := []byte{logLive}
	if r.Deleted {
		b[0] = logDeleted
	}
	b = keys.AppendName(b, r.Name)
	b = keys.AppendName(b, r.Flush.String())
	b = binary.AppendUvarint(b, uint64(len(r.State)))
	for _, p := range r.State {
		b = append(binary.AppendUvarint(b, uint64(len(p))), p...)
	}
	return checksum.Append(b, 0)
}

func DecodeRegistration(b []byte) (r Registration, err error) {
	if len(b) < 6 || !checksum.Valid(b) {
		return r, errors.New("log registration checksum mismatch")
	}
	r.Deleted = b[0] == logDeleted
	m := binread.New(b[1 : len(b)-4])
	r.Name = string(m.VarBytes())
	flush := string(m.VarBytes())
	for n := m.Uvarint(); n > 0 && !m.Failed(); n-- {
		r.State = append(r.State, bytes.Clone(m.VarBytes()))
	}
	if m.Failed() {
		return r, errors.New("malformed log registration")
	}
	r.Flush, err = ParsePolicy(flush)
	return r, err
}

// LogState is what a state frame says.
type LogState struct {
	Start, Next  record.Offset
	Registration Registration
	Changes      []byte
}

// Encode returns the content of the frame.
func (st LogState) Encode() []byte {
	reg := st.Registration.Encode()
	b := keys.AppendOffset(keys.AppendOffset(nil, st.Start), st.Next)
	b = append(binary.AppendUvarint(b, uint64(len(reg))), reg...)
	return append(b, st.Changes...)
}

func DecodeState(b []byte) (st LogState, err error) {
	if len(b) < 16 {
		return st, errors.New("truncated state frame")
	}
	st.Start = record.Offset(binary.BigEndian.Uint64(b))
	st.Next = record.Offset(binary.BigEndian.Uint64(b[8:]))
	m := binread.New(b[16:])
	reg := m.VarBytes()
	if m.Failed() {
		return st, errors.New("truncated state frame")
	}
	st.Changes = m.Rest()
	st.Registration, err = DecodeRegistration(reg)
	return st, err
}

// IsRaft says whether log gid, with these prefixes of state, is a raft log.
func IsRaft(gid uint32, state [][]byte) bool {
	mark := keys.Log(gid, keys.Mark)
	return slices.ContainsFunc(state, func(p []byte) bool { return bytes.Equal(p, mark) })
}

// Policy says when a write is acknowledged.
type Policy struct {
	kind  policyKind
	every time.Duration
}

type policyKind uint8

const (
	policyUnset policyKind = iota
	policyAlways
	policyInterval
)

// Always acknowledges what is on disk.
var Always = Policy{kind: policyAlways}

// Interval implements persistence.Interval.
func Interval(d time.Duration) Policy { return Policy{kind: policyInterval, every: d} }

// ParsePolicy implements persistence.ParsePolicy.
func ParsePolicy(s string) (Policy, error) {
	switch d, isInterval := strings.CutPrefix(s, "interval:"); {
	case s == "always":
		return Always, nil
	case s == "os":
		return Interval(time.Second), nil
	case isInterval:
		every, err := time.ParseDuration(d)
		if err != nil || every <= 0 {
			return Policy{}, fmt.Errorf("flush policy %q: want a duration above zero after interval:", s) //nolint:staticcheck // the colon is syntax
		}
		return Interval(every), nil
	}
	return Policy{}, fmt.Errorf("flush policy %q: want always, interval:D or os", s)
}

func (p Policy) String() string {
	switch p.kind {
	case policyAlways:
		return "always"
	case policyInterval:
		return "interval:" + p.every.String()
	}
	return ""
}

// IsInterval reports whether writes are acknowledged before their fsync, which follows within Every.
// A log with such a policy is an interval log.
func (p Policy) IsInterval() bool { return p.kind == policyInterval }

// Every is the interval of an interval policy.
func (p Policy) Every() time.Duration { return p.every }
