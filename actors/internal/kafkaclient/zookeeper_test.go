package kafkaclient_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/zookeeper/zktest"
	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func zooKeeperConfig(t *testing.T, values map[string]string) kafkaclient.Config {
	t.Helper()
	s := topologies.SettingsOf(kinds.Source, "kafka", values)
	client, err := clientprops.Of(clientprops.Consumer, s, "kafka.consumer.",
		append(kafkaclient.Bootstrap(s), clientprops.Setting{Name: "auto.offset.reset", Value: "earliest"})...)
	if err != nil {
		t.Fatal(err)
	}
	config := kafkaclient.ConfigOf(client, slog.New(slog.NewTextHandler(t.Output(), nil)))
	config.Topics, config.ZooKeeper = []string{"t"}, kafkaclient.ZooKeeperOf(s, client)
	return config
}

func TestBrokersFromZooKeeper(t *testing.T) {
	zk := zktest.Start(t)
	zk.Set("/old/brokers/ids/1", `{"version":1,"host":"old","port":9092}`)
	zk.Set("/new/brokers/ids/1", `{"version":5,"host":null,"port":-1,"endpoints":["INNER://a:1","SSL://a:2","PLAINTEXT://a:3"],
		"listener_security_protocol_map":{"INNER":"PLAINTEXT","SSL":"SSL","PLAINTEXT":"PLAINTEXT"}}`)
	zk.Set("/new/brokers/ids/2", `{"version":4,"endpoints":["CLIENT://[::1]:4"],"listener_security_protocol_map":{"CLIENT":"PLAINTEXT"}}`)
	zk.Set("/new/brokers/ids/3", `not JSON`)
	for _, c := range []struct{ root, protocol, want string }{
		{"/old", "PLAINTEXT", "old:9092"}, {"/new", "PLAINTEXT", "[::1]:4 a:3"}, {"/new", "SSL", "a:2"},
		{"/old", "SSL", "a listener for SSL"}, {"", "PLAINTEXT", "no broker is registered"},
	} {
		config := zooKeeperConfig(t, map[string]string{"zookeeperConnect": zk.Addr + c.root, "kafka.consumer.security.protocol": c.protocol})
		options, err := config.ZooKeeper.WithBrokers(t.Context(), nil)
		if err != nil {
			if !strings.Contains(err.Error(), c.want) {
				t.Errorf("%+v: %v", c, err)
			}
			continue
		}
		// The names are made up, so this client must not dial.
		client, err := kgo.NewClient(append(options, kgo.Dialer(func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }))...)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(client.OptValue(kgo.SeedBrokers).([]string), " "); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
		client.Close()
	}
}

func TestOffsetsFromZooKeeper(t *testing.T) {
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"), kfake.BrokerConfigs(map[string]string{"group.initial.rebalance.delay.ms": "0"}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(fake.Close)
	broker := fake.ListenAddrs()[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.DefaultProduceTopic("t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	var at kadm.Offsets
	at.AddOffset("t", 0, 1, -1)
	if err := errors.Join(client.ProduceSync(t.Context(), kgo.StringRecord("a"), kgo.StringRecord("b"), kgo.StringRecord("c")).FirstErr(),
		kadm.NewClient(client).CommitAllOffsets(t.Context(), "committed", at)); err != nil {
		t.Fatal(err)
	}
	zk := zktest.Start(t)
	zk.Set("/k/brokers/ids/1", `{"endpoints":["PLAINTEXT://`+broker+`"]}`)
	gone, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	for group, c := range map[string]struct {
		values map[string]string
		first  string
	}{
		"migrated":  {nil, "c"},
		"committed": {nil, "b"},
		"off":       {map[string]string{"migrateZookeeperOffsets": "false"}, "a"},
		"named":     {map[string]string{"kafka.bootstrap.servers": broker}, "c"},
		"gone":      {map[string]string{"kafka.bootstrap.servers": broker, "zookeeperConnect": gone}, "a"},
	} {
		t.Run(group, func(t *testing.T) {
			t.Parallel()
			zk.Set("/k/consumers/"+group+"/offsets/t/0", "2")
			values := map[string]string{"zookeeperConnect": zk.Addr + "/k", "kafka.consumer.group.id": group, "kafka.consumer.fetch.max.wait.ms": "10"}
			maps.Copy(values, c.values)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var got []*kgo.Record
			err := kafkaclient.NewConsumer(zooKeeperConfig(t, values)).Run(ctx, 10, func(b kafkaclient.Batch) error {
				if got = b.Records; len(got) > 0 {
					cancel()
				}
				return nil
			})
			if err != nil || string(got[0].Value) != c.first {
				t.Errorf("the first record is %q (%v), want %q", got[0].Value, err, c.first)
			}
		})
	}
}

func TestLatestWaitsForTheOffsetsInZooKeeper(t *testing.T) {
	tier.Medium(t)
	fake, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	defer fake.Close()
	gone, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	config := zooKeeperConfig(t, map[string]string{"kafka.bootstrap.servers": fake.ListenAddrs()[0], "zookeeperConnect": gone})
	config.Reset = "latest"
	consumer := kafkaclient.NewConsumer(config)
	var running task.Group
	defer running.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	running.Start(func() { _ = consumer.Run(ctx, 10, func(kafkaclient.Batch) error { return nil }) })
	for !strings.Contains(fmt.Sprint(consumer.Problem()), "cannot migrate offsets") {
		if !backoff.Sleep(ctx, 10*time.Millisecond) {
			t.Fatalf("the problem is %v, want that of ZooKeeper", consumer.Problem())
		}
	}
}
