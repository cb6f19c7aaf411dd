package cluster

import (
	"encoding/binary"
	"io"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// oneConnection is a client that does not reconnect.
type oneConnection struct{ net.Conn }

func connectOnce(m *harness.Member) oneConnection {
	t := m.C.T
	socket, err := net.Dial("tcp", m.Kafka)
	harness.Must(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	return oneConnection{socket}
}

// askMetadata asks for all topics.
func (c oneConnection) askMetadata() error {
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	if _, err := c.Write(kmsg.NewRequestFormatter().AppendRequest(nil, kmsg.NewPtrMetadataRequest(), 1)); err != nil {
		return err
	}
	var size uint32
	if err := binary.Read(c, binary.BigEndian, &size); err != nil {
		return err
	}
	_, err := io.CopyN(io.Discard, c, int64(size))
	return err
}

func TestANodeKeepsItsClientsWhileTheOthersAreDown(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	begin := func(m *harness.Member) { m.Begin() }
	for name, outage := range map[string]struct {
		nodes      int
		begin, end func(*harness.Member)
	}{
		"stopped":    {3, (*harness.Member).Stop, begin},
		"killed":     {3, (*harness.Member).Kill, begin},
		"frozen":     {3, (*harness.Member).Pause, (*harness.Member).Resume},
		"one of two": {2, (*harness.Member).Pause, (*harness.Member).Resume},
	} {
		t.Run(name, func(t *testing.T) {
			c := harness.NewCluster(t, harness.ClusterSettings{Nodes: outage.nodes})
			c.Create("orders", 3, int16(outage.nodes))
			last := c.Nodes[1]
			clients := []oneConnection{connectOnce(last)}
			ask := func() {
				for _, client := range clients {
					if err := client.askMetadata(); err != nil {
						t.Fatalf("the last node has hung up: %v", err)
					}
				}
			}
			for _, m := range c.Others(last) {
				outage.begin(m)
			}
			harness.Until(t, "it has probed the others", func() bool { ask(); return last.Is().Said("clients stay connected") > 0 })
			clients = append(clients, connectOnce(last))
			ask()
			for _, m := range c.Others(last) {
				outage.end(m)
			}
			last.Do("cluster", "health", "--wait", "1m")
			ask()
		})
	}
}

func TestANodeThatIsCutOffSendsItsClientsAwayOnceTheOthersServe(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Proxied: true})
	c.Create("orders", 3, 3)
	cutOff, client := c.Nodes[1], connectOnce(c.Nodes[1])
	c.Nodes[2].Kill()
	c.Links.Around(1, harness.Silent)
	harness.Until(t, "it finds that n3 is alone too", func() bool {
		harness.Must(t, client.askMetadata())
		return cutOff.Is().Said("clients stay connected") > 0
	})
	c.Nodes[2].Start()
	harness.Until(t, "it hangs up", func() bool { return client.askMetadata() != nil })
}
