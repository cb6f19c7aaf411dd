package freeport

import (
	"fmt"
	"io"
	"net"
	"testing"
)

func TestAPortInUseIsNotHandedOut(t *testing.T) {
	listen := map[string]func(string) (io.Closer, error){
		"tcp": func(addr string) (io.Closer, error) { return net.Listen("tcp", addr) },
		"udp": func(addr string) (io.Closer, error) { return net.ListenPacket("udp", addr) },
	}
	for network, take := range listen {
		last, err := Port()
		if err != nil {
			t.Fatal(err)
		}
		next := last + 1 // whose turn it is
		l, err := take(fmt.Sprintf("127.0.0.1:%d", next))
		if err != nil {
			t.Skipf("port %d is taken already: %v", next, err)
		}
		if got, err := Port(); err != nil || got == next {
			t.Errorf("%s: got port %d, %v, which is in use", network, got, err)
		}
		l.Close()
	}
}

func TestABlockOfAnotherProcessIsPassedOver(t *testing.T) {
	last, err := Port()
	if err != nil {
		t.Fatal(err)
	}
	block := last - last%blockPorts + blockPorts
	if other, err := net.ListenPacket("udp", fmt.Sprintf("127.0.0.1:%d", block)); err == nil { // else one has it indeed
		defer other.Close()
	}
	for range 2 * blockPorts {
		if port, err := Port(); err != nil || port >= block && port < block+blockPorts {
			t.Fatalf("got port %d, %v; another process has reserved %d to %d", port, err, block, block+blockPorts-1)
		}
	}
}
