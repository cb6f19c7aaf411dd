package node_test

import (
	"errors"
	"fmt"
	"net"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/internal/inprocess"
)

func TestALocalClientDoesNotWaitForANodeThatIsDown(t *testing.T) {
	tier.Long(t)
	one := member(t, "n1", t.TempDir())
	defer stop(t, one)
	two := withKafka(t, t.TempDir(), func(c *config.Node) {
		c.Name, c.Cluster = "n2", config.Cluster{Listen: "127.0.0.1:0", Routes: []string{"nats://" + one.Cluster.ClusterAddr()}}
	})
	advertised := two.Cluster.Broker().Catalog.Controller().Image().Brokers[1]
	dial := func() error {
		conn, err := one.Kafka.LocalClients().Dial(net.JoinHostPort(advertised.Host, fmt.Sprint(advertised.Port)), inprocess.Identity{Node: true})
		if err != nil {
			return err
		}
		return conn.Close()
	}
	until(t, "n2 can be dialed", func() bool { return dial() == nil })
	stop(t, two)
	until(t, "a dial fails with an error that the client retries", func() bool { return errors.Is(dial(), net.ErrClosed) })
}
