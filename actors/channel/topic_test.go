package channel_test

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// serveTopics runs a broker on the node and leads clients there without a socket:
// a bubble's clock stands still while one waits for the network.
func serveTopics(n *channeltest.Node) clientprops.Inside {
	groups := group.Defaults()
	groups.InitialRebalanceDelay = 0 // the client holds a lock while it joins, and that stops the clock
	quiet := slog.New(slog.DiscardHandler)
	b, err := broker.Start(context.Background(), broker.Env{Store: n.Store, Tree: n.Tree, Log: quiet, Settings: broker.Settings{
		Node: 1, Settings: controller.Settings{NumPartitions: 1, Factor: 1}, OffsetsPartitions: 1, TransactionsPartitions: 1, Groups: groups,
	}})
	if err != nil {
		n.T.Fatal(err)
	}
	s := kafka.New(kafka.Options{Broker: b, Inside: true, AutoCreateTopics: true})
	n.Ending(func() {
		if err := s.Close(context.Background()); err != nil {
			n.T.Error(err)
		}
		b.Stop()
	})
	return func(string) net.Conn { return s.Connect() }
}

func TestTheKafkaChannelKeepsItsPromises(t *testing.T) {
	tier.Slow(t)
	served := map[*channeltest.Node]clientprops.Inside{}
	channeltest.Run(t, channeltest.Subject{Topic: true, Durable: true, Spec: func(n *channeltest.Node, name string, capacity int) *channel.Spec {
		if served[n] == nil {
			served[n] = serveTopics(n)
		}
		remote, err := channel.NewRemote(topologies.SettingsOf(kinds.Channel, "kafka", map[string]string{
			"kafka.bootstrap.servers": kafka.InsideAddr, "kafka.topic": name,
		}), served[n], n.Log)
		if err != nil {
			n.T.Fatal(err)
		}
		n.Ending(remote.AwaitEnd)
		return &channel.Spec{Agent: "a1", Name: name, Capacity: capacity, KeepAlive: time.Second, Remote: remote}
	}})
}
