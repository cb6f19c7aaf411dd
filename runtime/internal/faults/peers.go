package faults

import (
	"cmp"
	"net"
	"slices"
	"strconv"

	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/tunnel"
	"github.com/sluicehq/sluice/runtime/transport"
)

// OutOfBandPeers returns a network for the requests of a Cluster that passes injected network
// faults. registered lists the nodes in the cluster's metadata, including this one.
func OutOfBandPeers(self int32, channel *transport.OutOfBand, registered func() []peerhttp.Member) *peerhttp.Network {
	var peers *peerhttp.Network
	streams := tunnel.New(tunnel.Options{
		Node:   self,
		Accept: func(int32, []byte) net.Conn { return peers.Accept() },
		Note:   func(int32, []byte) {},
		Send: func(to int32, s tunnel.Segment) {
			payload, _ := s.AppendBinary(nil) // it cannot fail
			channel.Send(to, payload)
		},
	})
	peers = peerhttp.New(peerhttp.Options{
		Members: func() []peerhttp.Member { return withHeard(registered(), channel.Peers()) },
		Join: func(conn net.Conn, to int32) {
			streams.Join(conn, to, func() []byte { return []byte(peerhttp.Greeting) })
		},
	})
	channel.Receive(func(payload []byte) {
		var s tunnel.Segment
		if s.UnmarshalBinary(payload) == nil {
			streams.Receive(s)
		}
	})
	return peers
}

// withHeard counts as up only whoever is heard, so that no request waits for a node that this channel
// does not reach.
// It adds those that the metadata lacks: a node that restarts behind a partition has none.
func withHeard(members []peerhttp.Member, heard []transport.Peer) []peerhttp.Member {
	for i := range members {
		members[i].Up = members[i].Self
	}
	for _, p := range heard {
		if at := slices.IndexFunc(members, func(m peerhttp.Member) bool { return m.ID == p.Node }); at >= 0 {
			members[at].Up = p.Up
		} else if p.Up {
			members = append(members, peerhttp.Member{ID: p.Node, Name: cmp.Or(p.Name, strconv.Itoa(int(p.Node))), Up: true})
		}
	}
	slices.SortFunc(members, func(a, b peerhttp.Member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}
