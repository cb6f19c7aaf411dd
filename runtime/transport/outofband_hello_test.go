package transport

import "testing"

func TestOutOfBandLeavesOutOlderReleases(t *testing.T) {
	local := &Transport{o: Options{Node: 1}}
	local.clusterID.Store(new(""))
	o := &OutOfBand{t: local, peers: map[int32]*outOfBandPeer{}}
	for node, g := range map[int32]greeting{2: {name: "older"}, 3: {name: "current", outOfBand: true}} {
		o.observe(trailer{from: node, incarnation: 1, kind: hello}, g.append(nil))
	}
	if got := o.Peers(); len(got) != 1 || got[0].Name != "current" {
		t.Errorf("peers: %+v, want only the current release", got)
	}
}
