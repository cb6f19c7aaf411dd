package partitionlog

import "testing"

func TestASealedMirrorRemembersOnlyTheSinksOfHosts(t *testing.T) {
	host, node := FeederID(1<<61|7), FeederID(7)
	s := &State{producers: map[int64]*producer{host: {id: host, txnFirst: -1}, node: {id: node, txnFirst: -1}}}
	if s.ForgetClients(0); !s.Knows(host) || s.Knows(node) {
		t.Errorf("it knows the host's sink: %t, and the node's: %t", s.Knows(host), s.Knows(node))
	}
	if s.ForgetProducers(0); s.Knows(host) {
		t.Error("the host's sink outlasts ForgetProducers")
	}
}
