package replica

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/raftstate"
)

// acceptedByRestore is the value under acceptedSuffix in a log that was restored from a backup.
const acceptedByRestore = 2

// learnerTicks is how long restored voters wait to hear from the learners. A sole voter waits
// without limit: a learner may have become a voter since, and the group gone on without it.
const learnerTicks = 100

// learnerObjects reports whether restored voters must not elect best, because a learner that
// was not restored has a longer log, or may yet say so. Their leader would make the learner
// discard it; in the metadata log that deletes every topic created since the backups.
func (hs *handshake) learnerObjects(best hello) bool {
	if !hs.restored || len(hs.membership.lost) > 0 {
		return false
	}
	return slices.ContainsFunc(hs.members().GetLearners(), func(id uint64) bool {
		h, heard := hs.heard[id]
		if !heard {
			return id != hs.conf.ID && (hs.ticks < learnerTicks || soleVoter(hs.members(), hs.conf.ID))
		}
		ahead := !h.unclean && (h.logTerm > best.logTerm || h.logTerm == best.logTerm && h.last > best.last)
		if ahead && !hs.objected {
			hs.objected = true
			hs.conf.Logger.Error("no leader is elected: every voter was restored from a backup, and another node has newer data. "+
				"Keep that with sluice cluster recover on the other node, or discard it by restoring that node too",
				"log", hs.conf.Log.Name(), "node", id)
		}
		return ahead
	})
}

// Stored is what a log holds, as far as its keys tell.
type Stored struct {
	Term, Index uint64 // of the last entry
	Voters      []uint64
	Learners    []uint64
	// Complete means that the member is a voter and is not being filled from another replica.
	Complete bool
	// Restored means that the log is a copy, and has not had a leader since.
	Restored bool
}

func memberKey(log raftstate.Log, suffix ...byte) []byte {
	return log.StateKey(persistence.KeyConfState, suffix...)
}

// The key with acceptedSuffix is set when an operator has accepted a loss, or restored the log. That with
// recreatedSuffix is set while all that an unclean member has in its log came from others.
const acceptedSuffix, recreatedSuffix = 'a', 'n'

// gapSuffix is that of the offset gap which a restore has chosen; see persistence.Log.Unused.
const gapSuffix = 'o'

// Inspect reads the log of the member self, which may be running.
func Inspect(log raftstate.Log, self uint64) (Stored, error) {
	var conf raftpb.ConfState
	v, _, confErr := log.Get(memberKey(log))
	accepted, _, acceptedErr := log.Get(memberKey(log, acceptedSuffix))
	_, recreated, recreatedErr := log.Get(memberKey(log, recreatedSuffix))
	if err := errors.Join(confErr, acceptedErr, recreatedErr, proto.Unmarshal(v, &conf)); err != nil {
		return Stored{}, fmt.Errorf("raft state of %s: %w", log.Name(), err)
	}
	last, voters := log.LastEntry(), slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing())
	slices.Sort(voters)
	return Stored{
		Term: last.Term, Index: last.Index, Voters: slices.Compact(voters), Learners: conf.GetLearners(),
		Complete: last.Index > 0 && !recreated && isVoter(&conf, self), Restored: slices.Equal(accepted, []byte{acceptedByRestore}),
	}, nil
}

// MarkRestored returns the write that makes a closed member behave as one restored from a backup.
func MarkRestored(log raftstate.Log) *persistence.Write {
	return &persistence.Write{Sets: []persistence.KV{
		{Key: persistence.UncleanKey(log), Value: []byte("the data directory was restored, repaired or copied")},
		{Key: memberKey(log, acceptedSuffix), Value: []byte{acceptedByRestore}},
	}}
}

// Unmark returns the write that makes a closed member clean.
func Unmark(log raftstate.Log) *persistence.Write {
	return &persistence.Write{Deletes: [][]byte{persistence.UncleanKey(log), memberKey(log, acceptedSuffix), memberKey(log, recreatedSuffix), memberKey(log, gapSuffix)}}
}

// TakeOver returns the write after which the closed member self is the only voter, as if
// others had been declared lost. Unlike with DeclareLost, it need not have been a member.
func TakeOver(log raftstate.Log, self uint64, others []uint64) (*persistence.Write, error) {
	conf, err := proto.Marshal(&raftpb.ConfState{Voters: []uint64{self}})
	w := MarkRestored(log)
	w.Sets = append(w.Sets, persistence.KV{Key: memberKey(log), Value: conf}, persistence.KV{Key: lostKey(log), Value: encodeLost(forced, others)})
	return w, err
}
