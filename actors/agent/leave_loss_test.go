package agent_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/channel/channeltest"
	"github.com/sluicehq/sluice/e2e/tier"
)

func TestALeavingAgentReportsInputThatFoundNoRoom(t *testing.T) {
	tier.Slow(t)
	for _, kind := range []string{"syslogtcp", "netcat"} {
		t.Run(kind, func(t *testing.T) {
			free := listen(t)
			_ = free.Close()
			_, port, _ := net.SplitHostPort(free.Addr().String())
			a := defined(t, t.TempDir(), fmt.Sprintf(`a1.sources.r1.type = %s
a1.sources.r1.host = 127.0.0.1
a1.sources.r1.bind = 127.0.0.1
a1.sources.r1.port = %s
a1.sources.r1.ack-every-event = false
a1.channels.c1.keep-alive = 60`, kind, port))
			a.Sinks = nil
			n := channeltest.Open(t, t.TempDir())
			defer n.Close()
			g := start(t, n, a)
			defer stop(g)
			var conn net.Conn
			n.Until("the source listens", func() bool {
				var err error
				conn, err = net.Dial("tcp", free.Addr().String())
				return err == nil
			})
			defer func() { _ = conn.Close() }()
			send := func(lines int, received int64) {
				if _, err := conn.Write([]byte(strings.Repeat("<13>line\n", lines))); err != nil {
					t.Fatal(err)
				}
				n.Until("the lines are read", func() bool { return g.Status().Sources[0].Ledger.Received == received })
			}
			send(1000, 1000)
			send(7, 1007)
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
			defer cancel()
			if _, err := g.Leave(ctx); err == nil || !strings.Contains(err.Error(), "lost at least 7 events") {
				t.Errorf("with 7 lines more than the channel holds, Leave returns %v", err)
			}
		})
	}
}
