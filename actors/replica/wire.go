package replica

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/internal/encoding/wirebuf"
)

// A frame is a head and messages of any groups:
//
//	head     magic 'S' 'X', version, flags; then, big-endian u64: store, its
//	         sequence, that at its opening, session of the exchange
//	message  group (20 bytes), length (uvarint), body
//	body     kind (u8), fields (u16 of bits), and the fields as uvarints; bytes
//	         with their length; an entry as term, index, kind and data
//
// The numbers of kinds are raft's, and ours from 64 on. A number that is not
// raft's never reaches raft.

// Kinds of messages that are not raft's.
const (
	msgReachable raftpb.MessageType = 64 + iota // of this node's exchange: From can be reached again
	msgTick                                     // of this node's exchange: time passes
	msgStale                                    // of this node's exchange: the store is an old copy of itself
	msgHello                                    // see hello.go
	msgWelcome                                  // see hello.go
	msgQuiet                                    // see quiet.go
	msgWake                                     // see quiet.go
	// MsgRepair is between the owners of members, who repair each other's logs with it. It has
	// any fields, and is not for Member.Step.
	MsgRepair
)

// crosses says whether other nodes may send messages of a kind, and whether
// these have a term.
func crosses(kind raftpb.MessageType) (ok, term bool) {
	switch kind {
	case raftpb.MsgApp, raftpb.MsgAppResp, raftpb.MsgVote, raftpb.MsgVoteResp, raftpb.MsgPreVote, raftpb.MsgPreVoteResp,
		raftpb.MsgSnap, raftpb.MsgHeartbeat, raftpb.MsgHeartbeatResp, raftpb.MsgTimeoutNow, raftpb.MsgReadIndexResp,
		msgWelcome, msgQuiet:
		return true, true
	case raftpb.MsgReadIndex, msgHello, msgWake:
		return true, false
	}
	return false, false
}

// FromMember reports whether another member has sent m, and not this node's exchange.
func FromMember(m *raftpb.Message) bool {
	ok, _ := crosses(m.GetType())
	return ok
}

// laneOf is the lane that m takes. An append without entries stays behind those with some:
// a follower that got it first would refuse it, and be sent all of them once more.
func laneOf(m *raftpb.Message) Lane {
	if m.GetType() == raftpb.MsgSnap || m.GetType() == raftpb.MsgApp || m.GetType() == MsgRepair && len(m.GetEntries()) > 0 {
		return Bulk
	}
	return Control
}

var errFrame = errors.New("invalid replication frame")

const (
	frameVersion = 2
	// fragmentVersion is that of a frame with a part of a message; see fragment.go.
	fragmentVersion = 3
	headBytes       = 4 + 4*8
	groupBytes      = len(Group{})
)

// takesFragments is a flag of every head. A receiver may withhold large messages from a sender without it.
const takesFragments = 8

// head begins a frame.
type head struct {
	aware           bool // the sender's members know that its store has less than it had
	settled         bool // the cluster knows the sender's store
	note            bool // no messages follow: the rest says how far the receiver's store was once
	fragment        bool // a part of one message follows
	store, sequence uint64
	opened          uint64 // the sequence when the store was opened
	session         uint64
}

func (h *head) put(b []byte) {
	b[0], b[1], b[2], b[3] = 'S', 'X', frameVersion, takesFragments
	if h.fragment {
		b[2] = fragmentVersion
	}
	if h.aware {
		b[3] |= 1
	}
	if h.settled {
		b[3] |= 2
	}
	if h.note {
		b[3] |= 4
	}
	for i, v := range [...]uint64{h.store, h.sequence, h.opened, h.session} {
		binary.BigEndian.PutUint64(b[4+8*i:], v)
	}
}

func readHead(b []byte) (h head, rest []byte, err error) {
	if len(b) < headBytes || b[0] != 'S' || b[1] != 'X' {
		return h, nil, errFrame
	}
	if b[2] != frameVersion && b[2] != fragmentVersion {
		return h, nil, fmt.Errorf("%w: version %d", errFrame, b[2])
	}
	h.aware, h.settled, h.note = b[3]&1 != 0, b[3]&2 != 0, b[3]&4 != 0
	h.fragment = b[2] == fragmentVersion
	for i, to := range [...]*uint64{&h.store, &h.sequence, &h.opened, &h.session} {
		*to = binary.BigEndian.Uint64(b[4+8*i:])
	}
	return h, b[headBytes:], nil
}

// Fields of a body, in their order.
const (
	hasTerm = 1 << iota
	hasLogTerm
	hasIndex
	hasCommit
	hasHint
	hasContext
	hasSnapshot
	hasEntries
	isReject
	// isRepair makes a msgWake a MsgRepair.
	isRepair
)

// sizeOf is the most that m takes in a frame.
func sizeOf(m *raftpb.Message) int {
	n := groupBytes + 5 + 3 + 8*binary.MaxVarintLen64 + len(m.GetContext())
	if m.GetSnapshot() != nil {
		n += proto.Size(m.GetSnapshot())
	}
	for _, e := range m.GetEntries() {
		n += 3*binary.MaxVarintLen64 + 1 + len(e.GetData())
	}
	return n
}

// spliceMin is the size from which an entry is cheaper to refer to than to copy.
const spliceMin = 4 << 10

// splicedBytes is how much of m appendMessage does not copy, if it may splice.
func splicedBytes(m *raftpb.Message) (n int) {
	for _, e := range m.GetEntries() {
		if len(e.GetData()) >= spliceMin {
			n += len(e.GetData())
		}
	}
	return n
}

// appendMessage adds m, a message of a member of g, to a frame. With splice the frame refers
// to the data of large entries.
func appendMessage(frame *wirebuf.Vector, g Group, m *raftpb.Message, splice bool) {
	b, before := frame.Own, frame.Len()
	b = append(b, g[:]...)
	// The length is written when it is known; four bytes of a uvarint hold 256 MiB.
	at := len(b)
	b = append(b, 0, 0, 0, 0)
	kind, fields := m.GetType(), uint16(0)
	if kind == MsgRepair {
		kind, fields = msgWake, isRepair
	}
	b = append(b, byte(kind))
	bits := len(b)
	b = append(b, 0, 0)
	for i, v := range [...]uint64{m.GetTerm(), m.GetLogTerm(), m.GetIndex(), m.GetCommit(), m.GetRejectHint()} {
		if v != 0 {
			fields |= 1 << i
			b = binary.AppendUvarint(b, v)
		}
	}
	if len(m.GetContext()) > 0 {
		fields |= hasContext
		b = appendBytes(b, m.GetContext())
	}
	if s := m.GetSnapshot(); s != nil {
		fields |= hasSnapshot
		b = binary.AppendUvarint(b, uint64(proto.Size(s)))
		b, _ = proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(b, s)
	}
	if list := m.GetEntries(); len(list) > 0 {
		fields |= hasEntries
		b = binary.AppendUvarint(b, uint64(len(list)))
		for _, e := range list {
			b = binary.AppendUvarint(b, e.GetTerm())
			b = binary.AppendUvarint(b, e.GetIndex())
			b = append(b, byte(e.GetType()))
			b = binary.AppendUvarint(b, uint64(len(e.GetData())))
			if splice && len(e.GetData()) >= spliceMin {
				frame.Own = b
				frame.Splice(e.GetData())
			} else {
				b = append(b, e.GetData()...)
			}
		}
	}
	if m.GetReject() {
		fields |= isReject
	}
	binary.BigEndian.PutUint16(b[bits:], fields)
	frame.Own = b
	putLength(b[at:at+4], frame.Len()-before-groupBytes-4)
}

func appendBytes(b, more []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(more))), more...)
}

// putLength writes n as a uvarint of four bytes.
func putLength(b []byte, n int) {
	b[0], b[1], b[2], b[3] = byte(n)|0x80, byte(n>>7)|0x80, byte(n>>14)|0x80, byte(n>>21)
}

// letter is a message with what it points to.
type letter struct {
	raftpb.Message
	kind                                         raftpb.MessageType
	from, to, term, logTerm, index, commit, hint uint64
	reject                                       bool
}

// parcel is an entry with what it points to.
type parcel struct {
	raftpb.Entry
	term, index uint64
	kind        raftpb.EntryType
}

// readMessage reads a message of node from to node self. Data in it is part of b.
func readMessage(from, self uint64, b []byte) (g Group, m *raftpb.Message, rest []byte, err error) {
	r := binread.New(b)
	copy(g[:], r.Take(groupBytes))
	body := r.VarBytes()
	rest, r = r.Rest(), binread.New(body) // an empty body fails below
	l := &letter{from: from, to: self}
	kind, fields := r.Uint8(), r.Uint16()
	if r.Failed() {
		return g, nil, nil, errFrame
	}
	l.kind = raftpb.MessageType(kind)
	ok, term := crosses(l.kind)
	if !ok {
		return g, nil, nil, fmt.Errorf("%w: a message of kind %d", errFrame, l.kind)
	}
	if l.kind == msgWake && fields&isRepair != 0 {
		l.kind = MsgRepair
	}
	for i, to := range [...]*uint64{&l.term, &l.logTerm, &l.index, &l.commit, &l.hint} {
		if fields&(1<<i) != 0 {
			*to = r.Uvarint()
		}
	}
	m = &l.Message
	m.Type, m.From, m.To, m.Term, m.LogTerm, m.Index, m.Commit, m.RejectHint = &l.kind, &l.from, &l.to, &l.term, &l.logTerm, &l.index, &l.commit, &l.hint
	if fields&hasContext != 0 {
		m.Context = r.VarBytes()
	}
	if fields&hasSnapshot != 0 {
		m.Snapshot = &raftpb.Snapshot{}
		if err := proto.Unmarshal(r.VarBytes(), m.Snapshot); err != nil {
			return g, nil, nil, fmt.Errorf("%w: %w", errFrame, err)
		}
	}
	if fields&hasEntries != 0 {
		m.Entries = readEntries(&r)
	}
	if fields&isReject != 0 {
		l.reject = true
		m.Reject = &l.reject
	}
	switch {
	case r.Failed() || r.Len() > 0:
		return g, nil, nil, errFrame
	case term && l.term == 0:
		return g, nil, nil, fmt.Errorf("%w: a message of kind %d without a term", errFrame, l.kind)
	case !follows(m):
		return g, nil, nil, fmt.Errorf("%w: entries are not consecutive", errFrame)
	}
	return g, m, rest, nil
}

// follows says whether the entries and the snapshot of m are where m says.
func follows(m *raftpb.Message) bool {
	switch m.GetType() {
	case raftpb.MsgApp:
		index, term := m.GetIndex(), m.GetLogTerm()
		for _, e := range m.GetEntries() {
			continues := e.GetIndex() == index+1 || e.GetTerm() == term && endsGap(m, index, e)
			if !continues || e.GetTerm() < term || e.GetTerm() > m.GetTerm() {
				return false
			}
			index, term = e.GetIndex(), e.GetTerm()
		}
	case raftpb.MsgSnap:
		return m.GetSnapshot().GetMetadata().GetIndex() > 0
	case raftpb.MsgReadIndex, raftpb.MsgReadIndexResp:
		return len(m.GetEntries()) == 1
	}
	return true
}

const entryMin = 4 // bytes of an entry without data

func readEntries(r *binread.Reader) []*raftpb.Entry {
	n := r.Count(r.Uvarint(), entryMin)
	list := make([]parcel, n)
	out := make([]*raftpb.Entry, n)
	for i := range list {
		p := &list[i]
		p.term, p.index = r.Uvarint(), r.Uvarint()
		kind := r.Uint8()
		if r.Failed() || int(kind) > int(raftpb.EntryConfChangeV2) {
			r.Fail()
			return nil
		}
		p.kind = raftpb.EntryType(kind)
		p.Term, p.Index, p.Type = &p.term, &p.index, &p.kind
		if data := r.VarBytes(); len(data) > 0 {
			p.Data = data
		}
		out[i] = &p.Entry
	}
	return slices.Clip(out)
}
