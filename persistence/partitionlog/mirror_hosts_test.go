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

func TestARestoredPositionOfAHostNeverGoesBack(t *testing.T) {
	host, s := FeederID(1<<61|7), New()
	newest := HostPosition{host, 1<<31 + 5, 20}
	for _, h := range []HostPosition{{host, 9, 10}, newest, {host, 9, 30}, {host, PositionMax + 1, 30}, {7, 9, 30}} {
		s.RestoreHost(h)
	}
	if got := s.HostPositions(); len(got) != 1 || got[0] != newest || s.Knows(7) {
		t.Errorf("the positions are %v, want %v", got, newest)
	}
}
