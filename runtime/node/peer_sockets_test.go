package node

import (
	"errors"
	"net"
	"testing"
)

func TestAnAgentsSocketEndsWithTheLinkToItsNode(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = silent.Close() }()
	sockets := peerSockets{links: map[int32]peerLink{}}
	for range 2 { // the second is on the next link
		conn, err := dialPeer(sockets.link(2), silent.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		sockets.drop(2)
		if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
			t.Errorf("read after the link failed: %v, want a closed connection", err)
		}
	}
}
