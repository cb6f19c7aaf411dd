package replica

import "go.etcd.io/raft/v3/raftpb"

// bug is a fault that a test plants, to see that the simulation finds it.
type bug uint8

const (
	none           bug = iota
	ackEarly           // answers others before the write is on disk
	voteForgotten      // term and vote are not written
	commitEarly        // what the leader has on disk is taken for committed
	staleMatch         // a leader goes on with what an unclean member had
	uncleanVotes       // an unclean member votes
	uncleanListens     // an unclean member listens to leaders that have not welcomed it
	cureEarly          // an unclean member is clean as soon as it is welcomed
	staleHellos        // hellos count that answer another session
	changeTwice        // a change of members is applied again after a restart
	offsetsAgain       // offsets that a loss took are used again
	termLazily         // the first entry of a term is answered for before it is on disk
	copyBelieved       // a clean voter begins anew for one who leads from an old copy
)

// planted says whether a test has planted b. It is constant false, and compiles away with
// the branch it guards, unless the build has the tag plantedbugs.
func (c *Config) planted(b bug) bool { return plantable && c.bug == b }

// answerOthers is what ackEarly does.
func (m *Member) answerOthers(msg *raftpb.Message) {
	own := msg.Responses[:0:0]
	for _, r := range msg.GetResponses() {
		if r.GetTo() == m.conf.ID {
			own = append(own, r)
		} else {
			m.out.Messages = append(m.out.Messages, r)
		}
	}
	msg.Responses = own
}
