package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"
)

// reachability is which members can be reached. Invariant: one that was down is silent until it answers.
type reachability struct {
	// down are the nodes that cannot be reached.
	down map[uint64]bool
	// silent are the members that have not answered since their node was gone: what
	// they had once may not be there any more.
	silent  map[uint64]bool
	offline map[uint64]bool // see PeerOffline
}

func (r *reachability) setDown(id uint64) {
	if r.down == nil {
		r.down, r.silent = map[uint64]bool{}, map[uint64]bool{}
	}
	r.down[id], r.silent[id] = true, true
}

func (r *reachability) setUp(id uint64)    { delete(r.down, id) }
func (r *reachability) answered(id uint64) { delete(r.silent, id) }

// setOffline is setDown until heardOf.
func (r *reachability) setOffline(id uint64) {
	if r.offline == nil {
		r.offline = map[uint64]bool{}
	}
	r.offline[id] = true
	r.setDown(id)
}

// heardOf ends PeerOffline.
func (r *reachability) heardOf(id uint64) {
	if r.offline[id] {
		delete(r.offline, id)
		delete(r.down, id)
	}
}

// canCommit says whether enough voters can be reached.
func (r *reachability) canCommit(conf *raftpb.ConfState) bool {
	up := map[uint64]bool{}
	for _, id := range slices.Concat(conf.GetVoters(), conf.GetVotersOutgoing()) {
		up[id] = !r.down[id]
	}
	return elects(conf, up)
}

// inTurn is the member's place among the voters that can be reached.
func (r *reachability) inTurn(conf *raftpb.ConfState, self uint64, group Group) (turn int, ok bool) {
	var up []uint64
	for _, id := range conf.GetVoters() {
		if !r.down[id] {
			up = append(up, id)
		}
	}
	slices.Sort(up)
	i := slices.Index(up, self)
	if i < 0 {
		return 0, false
	}
	sum := 0
	for _, b := range group {
		sum += int(b)
	}
	return (i + sum) % len(up), true
}

// An empty or outdated log names members that may all have left the group since. A quiescent
// leader still believes that the replica has everything, and sends nothing. So a replica
// that needs a leader also begins the recovery handshake with the nodes that the metadata names.

// seekTicks is how often a clean replica without a leader sends a handshake.
const seekTicks = 2 * electionTicks

// contacts are the nodes to send a handshake to.
func (hs *handshake) contacts() []uint64 {
	ids := hs.others()
	if hs.conf.Assigned == nil || hs.node.lead != raft.None && !hs.unclean {
		return ids
	}
	for _, id := range hs.conf.Assigned() {
		if id != hs.conf.ID && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// tickSeek has a clean replica without a leader wake those whom no campaign of its own reaches.
// The First of a new group sends a handshake to every member.
func (hs *handshake) tickSeek() {
	if hs.conf.First && hs.node.term == 0 {
		hs.all = true // a member that has started since has missed the last one
	}
	if hs.node.lead != raft.None || hs.conf.Assigned == nil {
		return
	}
	if hs.ticks++; hs.ticks%seekTicks != 0 {
		return
	}
	conf := hs.members()
	for _, id := range hs.conf.Assigned() {
		if id != hs.conf.ID && (!isVoter(conf, hs.conf.ID) || !isVoter(conf, id)) {
			hs.sayHello(id, hello{})
		}
	}
}
