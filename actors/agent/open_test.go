package agent_test

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/flumerpc/thriftrpc"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// free returns a port that nobody listens on.
func free(t *testing.T) int {
	t.Helper()
	ln := listen(t)
	defer ln.Close()
	return ln.Addr().(*net.TCPAddr).Port
}

func listen(t testing.TB) net.Listener {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return ln
}

// Who is told that an agent runs may connect to its sources at once; one that
// cannot listen holds nobody up.
func TestWhenAnAgentHasStartedItsSourcesListen(t *testing.T) {
	tier.Long(t)
	taken := listen(t)
	defer taken.Close()
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	for round := range 3 {
		conf := strings.Builder{}
		conf.WriteString("a1.sources = r0 r1 r2 r3\na1.channels = c1\na1.sinks = k1\na1.channels.c1.type = memory\na1.sinks.k1.type = null\na1.sinks.k1.channel = c1\n")
		ports := []int{free(t), free(t), free(t), taken.Addr().(*net.TCPAddr).Port}
		for i, kind := range []string{"netcat", "http", "syslogtcp", "netcat"} {
			bind := "bind"
			if kind == "syslogtcp" {
				bind = "host"
			}
			fmt.Fprintf(&conf, "a1.sources.r%[1]d.type = %[2]s\na1.sources.r%[1]d.%[3]s = 127.0.0.1\na1.sources.r%[1]d.port = %[4]d\na1.sources.r%[1]d.channels = c1\n",
				i, kind, bind, ports[i])
		}
		g := start(t, n, readAgent(t, conf.String()))
		for i, port := range ports[:3] {
			conn, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
			if err != nil {
				t.Errorf("round %d: r%d: %v", round, i, err)
				continue
			}
			conn.Close()
		}
		stop(g)
	}
}

// Its client sends a refused call again, with all of its events.
func TestAThriftCallThatIsRefusedIsNotStoredInPart(t *testing.T) {
	tier.Long(t)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	port := free(t)
	a := defined(t, t.TempDir(), fmt.Sprintf(`
a1.sources = r2
a1.sources.r2.type = thrift
a1.sources.r2.bind = 127.0.0.1
a1.sources.r2.port = %d
a1.sources.r2.channels = c1
a1.channels.c1.capacity = 100
a1.channels.c1.keep-alive = 0
`, port))
	a.Sinks = nil
	g := start(t, n, a)
	defer stop(g)
	conn, err := net.Dial("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
	if err != nil {
		t.Fatal(err)
	}
	client := thriftrpc.NewClient(conn, true)
	defer client.Close()
	events := record.NewSlab(1000)
	defer events.Release()
	for i := range 150 {
		events.Append([]byte("x"))
		client.Add(events, i)
	}
	status, err := client.Do(time.Now().Add(20 * time.Second))
	if held := g.Report.Status().Channels[0].Size; status != thriftrpc.Failed || err != nil || held != 0 {
		t.Errorf("150 events for a channel of 100: answered %v, %v, and %d are held; want %v and none", status, err, held, thriftrpc.Failed)
	}
}
