package partition

import "go.etcd.io/raft/v3/raftpb"

// Raft announces each commit with an empty append, and a follower answers that with the
// acknowledgement that it has sent already. Those repeats are a quarter of a busy group's
// messages, so a follower leaves them out.
//
// To raft that is a lost message. If the first acknowledgement was lost too, the leader probes
// after its next heartbeat; any message but a commit notice ends the suppression.

// ack is a follower's acknowledgement of the entries up to index.
type ack struct{ leader, term, index uint64 }

// ackFilter drops the acknowledgements that only answer a commit notice.
type ackFilter struct {
	last   ack    // zero: the next one is sent in any case
	commit uint64 // in the last message
}

// received takes note of a message from another replica.
func (f *ackFilter) received(msg *raftpb.Message) {
	notice := msg.GetType() == raftpb.MsgApp && len(msg.GetEntries()) == 0 && msg.GetCommit() > f.commit
	f.commit = msg.GetCommit()
	if !notice {
		f.last = ack{}
	}
}

// redundant reports whether a message need not be sent.
func (f *ackFilter) redundant(response *raftpb.Message) bool {
	if response.GetType() != raftpb.MsgAppResp || response.GetReject() {
		return false
	}
	previous := f.last
	f.last = ack{response.GetTo(), response.GetTerm(), response.GetIndex()}
	return f.last == previous
}
