package replica

import (
	"slices"

	"go.etcd.io/raft/v3"
)

// An empty or outdated log names members that may all have left the group since. A quiescent
// leader still believes that the replica has everything, and sends nothing. So a replica
// that needs a leader also says hello to the nodes that the metadata names.

// seekTicks is how often a clean replica without a leader says hello.
const seekTicks = 2 * electionTicks

// contacts are the nodes to say hello to.
func (m *Member) contacts() []uint64 {
	ids := m.others()
	if m.conf.Assigned == nil || m.lead != raft.None && !m.greeting.unclean {
		return ids
	}
	for _, id := range m.conf.Assigned() {
		if id != m.conf.ID && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// tickSeek has a clean replica without a leader wake those whom no campaign of its own reaches.
func (m *Member) tickSeek() {
	if m.lead != raft.None || m.conf.Assigned == nil {
		return
	}
	if m.greeting.ticks++; m.greeting.ticks%seekTicks != 0 {
		return
	}
	conf := m.members()
	for _, id := range m.conf.Assigned() {
		if id != m.conf.ID && (!isVoter(conf, m.conf.ID) || !isVoter(conf, id)) {
			m.sayHello(id, hello{})
		}
	}
}
