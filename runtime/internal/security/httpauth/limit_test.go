package httpauth

import (
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"
)

func TestAFloodOfConnectionsIsBoundedAndKeepsNobodyOut(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l := new(Guard).Listen(socket).(listener)
	defer func() { _ = l.Close() }()
	l.open.total, l.open.perClient = 16, 4
	var clients []net.Conn
	for range 6 {
		client, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = client.Close() }()
		c, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = c.Close() }()
		if clients = append(clients, client); len(clients) == 1 {
			c.(*conn).peer.hasRole.Store(true)
		}
		_, _ = c.Write([]byte("x"))
		if len(clients) == 6 {
			_ = c.Close()
		}
	}
	for _, evicted := range clients[1:3] {
		_ = evicted.SetReadDeadline(time.Now().Add(5 * time.Second))
		if _, err := io.ReadAll(evicted); err != nil {
			t.Errorf("one of the two oldest connections without a role is still open: %v", err)
		}
	}
	if got := len(l.open.conns); got != 3 {
		t.Errorf("%d connections are counted, want 3 after one of 4 has closed", got)
	}
}

func TestTheClientWithTheMostConnectionsMakesRoom(t *testing.T) {
	open := &connections{total: 16, perClient: 4, counts: map[string]int{}}
	from := func(client string) *conn {
		c := &conn{client: client, peer: &peer{hasRole: new(atomic.Bool)}}
		if evicted := open.add(c); evicted != nil && (evicted.client == "probe" || evicted.client == "owner") {
			t.Fatalf("%s lost its connection to %s", evicted.client, client)
		}
		return c
	}
	from("probe")
	for range 4 {
		from("owner").peer.hasRole.Store(true)
	}
	for i := range 100 {
		from(fmt.Sprint("host", i%6))
	}
	if len(open.conns) != 16 {
		t.Errorf("%d connections are open, want 16", len(open.conns))
	}
}

func TestClientsAreLocalUsersOrNetworks(t *testing.T) {
	for want, p := range map[string]*peer{
		"Unix:7":        {host: "127.9.9.9", loopback: true, uid: func() (uint32, error) { return 7, nil }},
		"192.0.2.1":     {host: "192.0.2.1"},
		"2001:db8::/64": {host: "2001:db8::5"},
	} {
		if got := p.client(); got != want {
			t.Errorf("%s is the client %q, want %q", p.host, got, want)
		}
	}
}
