package kafka

import (
	"fmt"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

// connectFrom opens a connection that seems to come from host.
func connectFrom(t *testing.T, s *Server, host string) (client net.Conn, admitted bool) {
	client, server := net.Pipe()
	t.Cleanup(func() { _ = client.Close() })
	return client, s.admit(server, host)
}

func TestAThousandClientsBehindOneAddressConnectAtOnce(t *testing.T) {
	s, _ := start(t, Options{})
	now := time.Now()
	for i := range 3 * 1000 { // a client has a bootstrap, a coordinator and a fetch connection
		if wait := s.acceptDelay(now); wait > 0 {
			t.Fatalf("connection %d waits %v", i, wait)
		}
		if _, ok := connectFrom(t, s, "192.0.2.1"); !ok {
			t.Fatalf("connection %d is refused", i)
		}
	}
}

func TestConnectionLimitsHoldAcrossListeners(t *testing.T) {
	shared := NewQuotas()
	a, _ := start(t, Options{Quotas: shared})
	b, _ := start(t, Options{Quotas: shared})
	inside := New(Options{Quotas: shared, Inside: true})
	bounds := Connecting{Connections: 6, PerIP: 1, LimitLoopback: true, PerIPOverrides: "192.0.2.9:2,[2001:db8::1]:0"}
	a.SetConnecting(bounds)
	bounds.ListenerConnections = 2
	b.SetConnecting(bounds)
	for i, step := range []struct {
		server *Server
		host   string
		want   bool
	}{
		{a, "127.0.0.1", true}, {b, "127.0.0.1", false}, // per address
		{b, "192.0.2.9", true}, {b, "192.0.2.9", true}, {a, "192.0.2.9", false}, {a, "2001:db8::1", false}, // overrides
		{b, "192.0.2.1", false},                                                // per listener
		{a, "192.0.2.1", true}, {a, "192.0.2.2", true}, {a, "192.0.2.3", true}, // six in all
		{a, "192.0.2.4", false}, {inside, "127.0.0.1", true},
	} {
		if _, got := connectFrom(t, step.server, step.host); got != step.want {
			t.Fatalf("step %d, from %s: admitted is %v, want %v", i, step.host, got, step.want)
		}
	}
	if err := b.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, ok := connectFrom(t, a, "192.0.2.9"); !ok {
		t.Error("closed connections are still counted")
	}
}

func TestConnectionsAboveTheCreationRateWait(t *testing.T) {
	s := New(Options{Limits: Limits{Connecting: Connecting{CreationRate: 10}}})
	var waits []time.Duration
	now := time.Now()
	for range 12 {
		waits = append(waits, s.acceptDelay(now))
	}
	if got, want := fmt.Sprint(waits[9:]), "[0s 100ms 200ms]"; got != want {
		t.Errorf("connections 10 to 12 wait %s, want %s", got, want)
	}
}

func TestConnectionsLeaveDescriptorsForTheStore(t *testing.T) {
	s, addr := start(t, Options{})
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 256, Max: before.Max}); err != nil {
		t.Skip("cannot lower the descriptor limit:", err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before) }()
	for s.refused.Load() == 0 {
		p := dial(t, addr) // fails the test once no descriptor is left
		_, _ = p.Write([]byte{0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0xff, 0xff})
		_, _ = p.frame() // answered or closed
	}
	f, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatalf("no descriptor is left: %v", err)
	}
	_ = f.Close()
}
