package agent_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/channel/channeltest"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/topologies"
)

// unacknowledging is an agent without a sink whose source never answers its senders.
func unacknowledging(t *testing.T, kind, more string) (a *topologies.Agent, address string) {
	free := listen(t)
	_ = free.Close()
	_, port, _ := net.SplitHostPort(free.Addr().String())
	a = defined(t, t.TempDir(), fmt.Sprintf(`a1.sources.r1.type = %s
a1.sources.r1.host = 127.0.0.1
a1.sources.r1.bind = 127.0.0.1
a1.sources.r1.port = %s
a1.sources.r1.ports = %[2]s
a1.sources.r1.ack-every-event = false
a1.channels.c1.keep-alive = 60
%s`, kind, port, more))
	a.Sinks = nil
	return a, free.Addr().String()
}

// sendLines leaves its connection open.
func sendLines(t *testing.T, address string, lines int) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	if _, err := conn.Write([]byte(strings.Repeat("<13>line\n", lines))); err != nil {
		t.Fatal(err)
	}
}

func TestAStoppingSourceStoresItsBacklogInAFullChannel(t *testing.T) {
	tier.Long(t)
	const sent = 5000
	for _, kind := range []string{"syslogtcp", "multiport_syslogtcp", "netcat", "exec"} {
		t.Run(kind, func(t *testing.T) {
			a, address := unacknowledging(t, kind, fmt.Sprintf(`a1.sources.r1.shell = /bin/sh -c
a1.sources.r1.command = trap '' TERM; seq %d; sleep 60
a1.channels.c1.type = file
a1.channels.c1.transactionCapacity = 100`, sent))
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			g := start(t, n, a)
			if kind != "exec" {
				sendLines(t, address, sent)
			}
			n.Until("the channel is full", func() bool { return g.Status().Sources[0].BlockedBy != "" })
			g.Remove(t.Context())
			if held, err := g.Held(); held != sent || err != nil || g.LeftBehind() != nil {
				t.Errorf("%d of %d events are on disk (%v), and it reports %v", held, sent, err, g.LeftBehind())
			}
		})
	}
}

func TestAStopReportsInputThatNoChannelCouldStore(t *testing.T) {
	tier.Long(t)
	silent := listen(t)
	defer func() { _ = silent.Close() }()
	a, address := unacknowledging(t, "syslogtcp", `a1.channels.c1.type = org.apache.flume.channel.kafka.KafkaChannel
a1.channels.c1.kafka.bootstrap.servers = `+silent.Addr().String())
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, a)
	sendLines(t, address, 7)
	n.Until("the lines are read", func() bool { return g.Status().Sources[0].Ledger.Received == 7 })
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if g.Stop(ctx); !strings.Contains(fmt.Sprint(g.LeftBehind()), "lost at least 7 events") {
		t.Errorf("with 7 lines for a broker that does not answer, the stop reports %v", g.LeftBehind())
	}
}

func TestALeavingAgentDeliversALastLineWithoutANewline(t *testing.T) {
	tier.Long(t)
	in, out := t.TempDir(), t.TempDir()
	if err := os.WriteFile(filepath.Join(in, "log"), []byte("one\ntwo"), 0o600); err != nil {
		t.Fatal(err)
	}
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	g := start(t, n, defined(t, out, fmt.Sprintf(`a1.sources.r1.type = TAILDIR
a1.sources.r1.positionFile = %s/positions.json
a1.sources.r1.filegroups = f
a1.sources.r1.filegroups.f = %[1]s/log`, in)))
	defer stop(g)
	if unread, err := g.Leave(t.Context()); unread != 0 || err != nil || lines(t, out) != 2 {
		t.Errorf("%d of 2 lines are delivered, %d bytes unread, error %v", lines(t, out), unread, err)
	}
}
