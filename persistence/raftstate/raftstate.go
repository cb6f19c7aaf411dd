// Package raftstate is a raft group's memory: raft.Storage over a log of the
// store. The raft log is the partition's log; nothing is kept twice.
//
// Its names are exported for sluice's other folders. Only those in docs/reference/go-names.txt are promised.
package raftstate

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// State is what raft remembers of one group. It belongs to whoever owns the
// group's member; nothing in it is locked.
type State struct {
	log  Log
	disk *persistence.Log // log, if it is one of a store

	self uint64            // the member
	hard *raftpb.HardState // on disk
	conf *raftpb.ConfState
	// confStored says that conf is on disk, or on its way.
	confStored bool
	// doubted: the log may lack what it has acknowledged, also that others have
	// joined. committed is what its hard state says.
	doubted   bool
	committed uint64
	mark      persistence.Mark
	last      uint64 // index of the last entry on disk
	end       record.Offset

	// others are the entries without records, by index. Each term begins with
	// one of them, so that they say the term of every index.
	others []persistence.Entry
	// data is what entries without records hold that came since Open. There are
	// few, changes of members; under a lazy policy they cannot be read at once.
	data map[uint64][]byte

	// recent are the newest entries on disk, without a gap and up to last, until
	// they are applied: raft asks for them once more then.
	recent []*raftpb.Entry

	// flight are the entries on their way, without those that have lost: the
	// first may have an index that is not above last. Writes with entries are
	// counted, as they go and as they come back.
	flight       []handed
	gone, landed uint64

	// cursor is where an entry was read last: the next one is often wanted next.
	cursor    persistence.Entry
	bookmarks []bookmark // the oldest first
}

// Log is what the memory of a group needs of its log: a *persistence.Log opened
// as a raft log, or what stands in for one where a disk is simulated. Appends
// and Trims then name no log.
type Log interface {
	Name() string
	// Start is the first offset kept, Next one past the last record on disk, and
	// LastEntry the last entry on disk, the one before the log if there is none.
	Start() record.Offset
	Next() record.Offset
	LastEntry() persistence.EntryID
	Mark() (persistence.Mark, error)
	// StateKey is a key of the log's, Get what is stored under it.
	StateKey(family byte, more ...byte) []byte
	Get(key []byte) (value []byte, ok bool, err error)
	// Recordless gives the entries without records, in order; ForgetRecordless
	// is what deletes one.
	Recordless(fn func(persistence.Entry) error) error
	ForgetRecordless(persistence.Entry) []byte
	// Find is the first batch that ends at from or behind it, Before the last
	// that ends before to.
	Find(from record.Offset) (persistence.Entry, bool, error)
	Before(to record.Offset) (persistence.Entry, bool, error)
	// Read appends the data of an entry to buf.
	Read(e persistence.Entry, buf []byte) ([]byte, error)
	// ReadEntries gives the batches from the one that holds from on, below to and of
	// about max bytes, with their data one behind the other. Those that come with an error are intact.
	ReadEntries(from, to record.Offset, max int) ([]persistence.Entry, []byte, error)
}

// Open reads the state of the member self from log, which has no append on
// its way. voters are the members of a group that begins.
func Open(log Log, self uint64, voters []uint64) (*State, error) {
	s := &State{log: log, self: self, data: map[uint64][]byte{}, hard: &raftpb.HardState{}, conf: &raftpb.ConfState{Voters: voters}}
	s.disk, _ = log.(*persistence.Log)
	if err := s.read(); err != nil {
		return nil, fmt.Errorf("raft state of %s: %w", log.Name(), err)
	}
	return s, nil
}

func (s *State) read() (err error) {
	for key, m := range map[byte]proto.Message{persistence.KeyHardState: s.hard, persistence.KeyConfState: s.conf} {
		v, ok, err := s.log.Get(s.log.StateKey(key))
		if err != nil {
			return err
		}
		if ok {
			if err := proto.Unmarshal(v, m); err != nil {
				return fmt.Errorf("state %c: %w", key, err)
			}
			s.confStored = s.confStored || key == persistence.KeyConfState
		}
	}
	if _, s.doubted, err = s.log.Get(persistence.UncleanKey(s.log)); err != nil {
		return err
	}
	if s.mark, err = s.log.Mark(); err != nil {
		return err
	}
	s.last, s.end = max(s.log.LastEntry().Index, s.mark.Index), s.log.Next()
	err = s.log.Recordless(func(e persistence.Entry) error {
		if e.Index > s.mark.Index {
			s.others = append(s.others, e)
		}
		return nil
	})
	if err != nil {
		return err
	}
	s.raise()
	return nil
}

// raise makes the hard state fit what was replayed behind it: an entry of a
// higher term raises the term and clears the vote, and nothing is committed
// that is not there. All that the only member of a group has is committed; who
// is about to join a group of one has nothing that is.
func (s *State) raise() {
	term, commit := s.hard.GetTerm(), min(s.hard.GetCommit(), s.last)
	s.committed = max(commit, s.mark.Index)
	vote := s.hard.GetVote()
	if last, _ := s.Term(s.last); last > term {
		term, vote = last, raft.None
	}
	if s.Alone() && !s.doubted {
		commit = s.last
	}
	commit = max(commit, s.mark.Index)
	s.hard = &raftpb.HardState{Term: &term, Vote: &vote, Commit: &commit}
}

// Doubt notes, before raft begins, that the log may lack what it has acknowledged: it
// does not say then that the member is the only one, and all of it committed.
func (s *State) Doubt() {
	s.doubted, s.hard.Commit = true, &s.committed
}

// Alone says whether the member is the only one of the group.
func (s *State) Alone() bool {
	v := s.conf.GetVoters()
	return len(v) == 1 && v[0] == s.self && len(s.conf.GetLearners()) == 0 && len(s.conf.GetVotersOutgoing()) == 0
}

// Commit is the index up to which entries were known to be committed at Open.
func (s *State) Commit() uint64 { return s.hard.GetCommit() }

// Committed notes, before raft begins, that the entries up to index are known to
// be committed: a commit alone is not worth a write, so the hard state may lag
// far behind.
func (s *State) Committed(index uint64) {
	if commit := min(index, s.last); commit > s.hard.GetCommit() {
		s.hard.Commit = &commit
	}
}

// InitialState implements raft.Storage.
func (s *State) InitialState() (*raftpb.HardState, *raftpb.ConfState, error) {
	return s.hard, s.conf, nil
}

// FirstIndex implements raft.Storage.
func (s *State) FirstIndex() (uint64, error) { return s.mark.Index + 1, nil }

// LastIndex implements raft.Storage.
func (s *State) LastIndex() (uint64, error) { return s.last, nil }

// Term implements raft.Storage.
func (s *State) Term(index uint64) (uint64, error) {
	switch {
	case index < s.mark.Index:
		return 0, raft.ErrCompacted
	case index > s.last:
		return 0, raft.ErrUnavailable
	}
	if e, ok := s.otherBefore(index); ok {
		return e.Term, nil
	}
	return s.mark.Term, nil
}

// otherBefore is the last entry without records that is not behind index.
func (s *State) otherBefore(index uint64) (e persistence.Entry, ok bool) {
	i, found := slices.BinarySearchFunc(s.others, index, byIndex)
	if found {
		return s.others[i], true
	}
	if i == 0 {
		return e, false
	}
	return s.others[i-1], true
}

// Snapshot implements raft.Storage: where the log begins. What lies behind is
// sent as entries. There is none while readers are shown records that lie before: nobody
// would be sent these. They are being trimmed, or an old repair has left them there.
func (s *State) Snapshot() (*raftpb.Snapshot, error) {
	if s.mark.Index == 0 {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	if start, end := s.Begin(); start < end {
		if e, ok, err := s.log.Before(end); err != nil {
			return nil, err
		} else if ok && e.Last >= start {
			return nil, raft.ErrSnapshotTemporarilyUnavailable
		}
	}
	index, term := s.mark.Index, s.mark.Term
	return &raftpb.Snapshot{Metadata: &raftpb.SnapshotMetadata{
		ConfState: proto.CloneOf(s.conf), Index: &index, Term: &term,
	}}, nil
}

// Entries implements raft.Storage.
func (s *State) Entries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	return s.entries(lo, hi, maxSize, false)
}

// SparseEntries is Entries with one blank batch for each run of entries that compaction has
// dropped. It has the index of the last of them. Append takes such entries.
func (s *State) SparseEntries(lo, hi, maxSize uint64) ([]*raftpb.Entry, error) {
	return s.entries(lo, hi, maxSize, true)
}

func (s *State) entries(lo, hi, maxSize uint64, sparse bool) ([]*raftpb.Entry, error) {
	switch {
	case lo <= s.mark.Index:
		return nil, raft.ErrCompacted
	case hi > s.last+1 || lo >= hi:
		return nil, raft.ErrUnavailable
	}
	if first := s.recentFirst(); lo >= first {
		return limit(s.recent[lo-first:hi-first:hi-first], maxSize), nil
	}
	out, err := s.readEntries(&reading{next: lo, hi: hi, maxSize: maxSize, sparse: sparse})
	if err == nil {
		s.moveBookmark(out)
	}
	return out, err
}

// limit cuts entries off that make it more than maxSize, but for the first.
func limit(entries []*raftpb.Entry, maxSize uint64) []*raftpb.Entry {
	size := uint64(0)
	for i, e := range entries {
		if size += uint64(proto.Size(e)); i > 0 && size > maxSize {
			return entries[:i:i]
		}
	}
	return entries
}

func (s *State) recentFirst() uint64 { return s.last + 1 - uint64(len(s.recent)) }

// errNoEntry says that the log lacks an entry that it should have.
var errNoEntry = errors.New("an entry is missing")

// find looks an entry up by its index. Batches lie under their offsets, and
// every one has at least one record: so the offset of a batch is at least as
// far from that of another as their indexes are.
func (s *State) find(index uint64) (persistence.Entry, error) {
	lo, hi := s.log.Start(), s.end // the batch begins in [lo, hi)
	if len(s.flight) > 0 {
		hi = min(hi, s.flight[0].base) // what lies behind may be losing right now
	}
	if e, ok := s.otherBefore(index); ok {
		if e.Index == index {
			return e, nil
		}
		lo = max(lo, e.Base+record.Offset(index-e.Index-1))
	}
	if i, _ := slices.BinarySearchFunc(s.others, index, byIndex); i < len(s.others) {
		hi = min(hi, s.others[i].Base)
	}
	if s.cursor.Index > 0 && s.cursor.Index < index && s.cursor.Last >= lo {
		lo = s.cursor.Last + record.Offset(index-s.cursor.Index)
	}
	if i := s.bookmarkOf(index); i >= 0 {
		lo = max(lo, s.bookmarks[i].base)
	}
	for at := lo; lo < hi; at = lo + (hi-lo)/2 {
		e, ok, err := s.log.Find(at)
		switch {
		case err != nil:
			return e, err
		case !ok || e.Base >= hi:
			hi = at
		case e.Index == index:
			return e, nil
		case e.Index < index:
			lo = e.Last + 1
		default:
			hi = min(at, e.Base)
		}
	}
	return persistence.Entry{}, &leftOut{lo, fmt.Errorf("%s: entry %d: %w", s.log.Name(), index, errNoEntry)}
}

// leftOut says that there is no entry where one was looked for.
type leftOut struct {
	at record.Offset
	error
}

func (e *leftOut) Unwrap() error { return e.error }

// Hard is the hard state from now on.
func (s *State) Hard(h *raftpb.HardState) { s.hard = h }

// SetHard adds the hard state to w.
func (s *State) SetHard(w *persistence.Write, h *raftpb.HardState) error {
	return s.set(w, persistence.KeyHardState, h)
}

// SetConf adds the members to w, and they are what InitialState answers from
// now on; nil are those of a group that begins, if they were not stored yet.
func (s *State) SetConf(w *persistence.Write, c *raftpb.ConfState) error {
	if c != nil {
		s.conf = c
	} else if s.confStored {
		return nil
	}
	s.confStored = true
	return s.set(w, persistence.KeyConfState, s.conf)
}

func (s *State) set(w *persistence.Write, family byte, m proto.Message) error {
	b, err := proto.Marshal(m)
	if err == nil {
		w.Sets = append(w.Sets, persistence.KV{Key: s.log.StateKey(family), Value: b})
	}
	return err
}

// Compact adds to w what gives the entries below to back. All of them must be
// applied. The log start moves to to in any case.
func (s *State) Compact(w *persistence.Write, to record.Offset) error {
	w.Trims = append(w.Trims, persistence.Trim{Log: s.disk, To: to})
	mark := s.mark
	if e, ok, err := s.log.Before(to); err != nil {
		return err
	} else if ok && e.Index > mark.Index {
		mark = persistence.Mark{EntryID: persistence.EntryID{Index: e.Index, Term: e.Term}, Next: e.Last + 1}
	}
	gone := 0
	for _, e := range s.others {
		if e.Base >= to {
			break
		}
		gone++
		w.Deletes = append(w.Deletes, s.log.ForgetRecordless(e))
		delete(s.data, e.Index)
		if e.Index > mark.Index {
			mark = persistence.Mark{EntryID: persistence.EntryID{Index: e.Index, Term: e.Term}, Next: e.Base}
		}
	}
	if mark.Index > s.mark.Index {
		s.mark = mark
		s.bookmarks = nil
		if s.cursor.Index <= mark.Index {
			// What has no records behind it may be forgotten here: how far it is
			// from the offsets behind mark, its index does not say any more.
			s.cursor = persistence.Entry{}
		}
		w.Sets = append(w.Sets, persistence.KV{Key: s.log.StateKey(persistence.KeyMark), Value: mark.Encode()})
	}
	s.others = slices.Delete(s.others, 0, gone)
	return nil
}
