package kafka

import (
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheLastNodeKeepsItsClients(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 3, 3)
	client, last := c.at(1), c.servers[1]
	c.kill(2)
	c.kill(3)
	c.eventually("node 1 is isolated", c.Nodes[1].Watchdog.Isolated)
	ask := func() *kmsg.MetadataResponse {
		return on[*kmsg.MetadataResponse](client, 12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}})
	}
	c.eventually("it finds that the others are down", func() bool { ask(); return last.redirector.keepsClients() })
	if got := ask().ControllerID; got != 1 {
		t.Errorf("admin requests are sent to node %d, which is down", got)
	}
}

func TestAProbeTellsAListenerThatAnswersFromOneThatIsFrozenOrClosed(t *testing.T) {
	tier.Medium(t)
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts
	if err != nil {
		t.Fatal(err)
	}
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	expect := func(what, address string, secure bool, want probeResult) {
		t.Helper()
		if got := probeListener(address, secure); got != want {
			t.Errorf("%s: got result %d, want %d", what, got, want)
		}
	}
	expect("a broker", startWhole(t, func(*Options) {}).addr, false, probeAnswered)
	expect("a listener with TLS", secure.Listener.Addr().String(), true, probeAnswered)
	expect("a frozen process", frozen.Addr().String(), false, probeMute)
	_ = frozen.Close()
	expect("a closed port", frozen.Addr().String(), false, probeRefused)
}

// smallPackets is a listener behind a path that drops large packets.
type smallPackets struct{ net.Listener }

type smallPacketsConn struct{ net.Conn }

const smallPacketMax = 500

func (l smallPackets) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return smallPacketsConn{c}, err
}

func (c smallPacketsConn) Write(b []byte) (int, error) {
	if len(b) > smallPacketMax {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

func TestAProbeIsAnsweredOverAPathThatDropsLargePackets(t *testing.T) {
	tier.Medium(t)
	secure := httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Listener = smallPackets{secure.Listener}
	secure.StartTLS()
	defer secure.Close()
	if got := probeListener(secure.Listener.Addr().String(), true); got != probeAnswered {
		t.Errorf("got result %d, want an answer", got)
	}
}
