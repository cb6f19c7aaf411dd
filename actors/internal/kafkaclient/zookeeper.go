package kafkaclient

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/client/zookeeper"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// maxSeeds is how many registered brokers a client starts with. It learns of the others from these.
const maxSeeds = 32

// ZooKeeper is what a component with Flume's zookeeperConnect reads there: the brokers, if
// it names none, and the offsets of consumers older than Kafka 0.9. Nil reads nothing.
type ZooKeeper struct {
	address      zookeeper.Address
	findsBrokers bool
	migrates     bool
	protocol     string // security.protocol
}

// Bootstrap returns the setting that names the brokers of a source or channel, or none if
// ZooKeeper has them. Mistakes become failures of s.
func Bootstrap(s topologies.Settings) []clientprops.Setting {
	if servers := s.String("kafka.bootstrap.servers"); servers != "" {
		return []clientprops.Setting{{Name: "bootstrap.servers", Value: servers}}
	}
	if connect := s.String("zookeeperConnect"); connect == "" {
		s.Fail("kafka.bootstrap.servers", "is missing: set a comma-separated list of host:port")
	} else if _, err := zookeeper.ParseAddress(connect); err != nil {
		s.Fail("zookeeperConnect", err.Error())
	}
	return nil
}

// ZooKeeperOf returns the ZooKeeper of the component with the settings s, for its client c.
func ZooKeeperOf(s topologies.Settings, c *clientprops.Client) *ZooKeeper {
	address, err := zookeeper.ParseAddress(s.String("zookeeperConnect"))
	if err != nil {
		return nil // Bootstrap has refused it if it is needed
	}
	return &ZooKeeper{
		address: address, findsBrokers: s.String("kafka.bootstrap.servers") == "", migrates: s.Bool("migrateZookeeperOffsets"),
		protocol: strings.ToUpper(cmp.Or(c.Value("security.protocol"), "PLAINTEXT")),
	}
}

// FindsBrokers reports whether a client needs WithBrokers.
func (z *ZooKeeper) FindsBrokers() bool { return z != nil && z.findsBrokers }

// WithBrokers returns options with the brokers that are registered in ZooKeeper, unless
// the component names its own.
func (z *ZooKeeper) WithBrokers(ctx context.Context, options []kgo.Opt) ([]kgo.Opt, error) {
	if !z.FindsBrokers() {
		return options, nil
	}
	var registrations [][]byte
	err := z.address.Read(ctx, "/brokers/ids", func(s zookeeper.Session) error {
		ids, err := s.Children("/brokers/ids")
		registrations = nil
		for i := 0; i < min(len(ids), maxSeeds) && err == nil; i++ {
			var data []byte
			if data, _, err = s.Get("/brokers/ids/" + ids[i]); len(data) > 0 {
				registrations = append(registrations, data)
			}
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("%w; check zookeeperConnect, or set kafka.bootstrap.servers", err)
	}
	if len(registrations) == 0 {
		return nil, fmt.Errorf("no broker is registered at %s/brokers/ids; check the path in zookeeperConnect, "+
			"or set kafka.bootstrap.servers, which sluice's and KRaft brokers need", z.address)
	}
	var seeds []string
	for _, data := range registrations {
		if seed := endpoint(data, z.protocol); seed != "" {
			seeds = append(seeds, seed)
		}
	}
	if len(seeds) == 0 {
		return nil, fmt.Errorf("no broker at %s/brokers/ids has a listener for %s; set the client's security.protocol, or kafka.bootstrap.servers", z.address, z.protocol)
	}
	slices.Sort(seeds)
	return append(slices.Clone(options), kgo.SeedBrokers(seeds...)), nil
}

// endpoint returns the host:port at which a registered broker speaks protocol, or "".
// Flume takes the listener of that name; failing that, any with that protocol will do.
func endpoint(registration []byte, protocol string) string {
	var broker struct {
		Host      string
		Port      int
		Endpoints []string
		Protocols map[string]string `json:"listener_security_protocol_map"`
	}
	if json.Unmarshal(registration, &broker) != nil {
		return ""
	}
	if len(broker.Endpoints) == 0 { // Kafka 0.8
		broker.Endpoints = []string{"PLAINTEXT://" + net.JoinHostPort(broker.Host, strconv.Itoa(broker.Port))}
	}
	other := ""
	for _, e := range broker.Endpoints {
		listener, address, _ := strings.Cut(e, "://")
		host, port, _ := net.SplitHostPort(address)
		if _, err := strconv.ParseUint(port, 10, 16); err != nil || host == "" || cmp.Or(broker.Protocols[listener], listener) != protocol {
			continue
		}
		if listener == protocol {
			return address
		}
		other = cmp.Or(other, address)
	}
	return other
}

// offsets returns what a group has stored in ZooKeeper for the partitions of a topic.
func (z *ZooKeeper) offsets(ctx context.Context, group, topic string) (offsets map[Partition]int64, err error) {
	dir := "/consumers/" + group + "/offsets/" + topic
	err = z.address.Read(ctx, dir, func(s zookeeper.Session) error {
		offsets = map[Partition]int64{}
		names, err := s.Children(dir)
		for i := 0; i < len(names) && err == nil; i++ {
			var data []byte
			data, _, err = s.Get(dir + "/" + names[i])
			partition, ok := ParsePartition(topic + "/" + names[i])
			if offset, bad := strconv.ParseInt(strings.TrimSpace(string(data)), 10, 64); ok && bad == nil && offset >= 0 {
				offsets[partition] = offset
			}
		}
		return err
	})
	return offsets, err
}

var startRetry = backoff.Policy{Min: 200 * time.Millisecond, Max: 10 * time.Second}

// retry repeats a step of the start until it succeeds or ctx ends, and shows its error meanwhile.
func (c *Consumer) retry(ctx context.Context, step func(context.Context) error) {
	defer c.health.clear(wholeGroup)
	for attempt := 0; ctx.Err() == nil; attempt++ {
		err := step(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		c.health.fail(wholeGroup, err)
		_ = startRetry.Wait(ctx, attempt) // the loop looks at ctx
	}
}

// findBrokers completes the options of a consumer that has only zookeeperConnect.
func (c *Consumer) findBrokers(ctx context.Context) error {
	options, err := c.cfg.ZooKeeper.WithBrokers(ctx, c.cfg.Options)
	if err == nil {
		c.cfg.Options = options
	}
	return err
}

// migrateOffsets has a group that never committed to Kafka start at its offsets in
// ZooKeeper. As in Flume, that is only done for a single topic. The member that is assigned
// a partition commits its offset, since a group with members refuses commits from outside.
func (c *Consumer) migrateOffsets(ctx context.Context) error {
	z := c.cfg.ZooKeeper
	if z == nil || !z.migrates || len(c.cfg.Topics) != 1 {
		return nil
	}
	topic := c.cfg.Topics[0]
	committed, err := c.groupOffsets(ctx)
	if err != nil {
		return err
	}
	for _, o := range committed[topic] {
		if o.At >= 0 {
			return nil
		}
	}
	offsets, err := z.offsets(ctx, c.cfg.Group, topic)
	if err != nil && (z.findsBrokers || c.cfg.Reset == "latest" || ctx.Err() != nil) { // latest would skip the backlog
		return fmt.Errorf("cannot migrate offsets: %w; set migrateZookeeperOffsets = false to start without them", err)
	}
	if err != nil { // many files name a ZooKeeper that is long gone
		c.cfg.Log.Warn("cannot look for offsets in ZooKeeper; the group starts at auto.offset.reset", "group", c.cfg.Group, "err", err)
	}
	if len(offsets) > 0 {
		c.cfg.Log.Info("migrating offsets from ZooKeeper", "group", c.cfg.Group, "topic", topic, "partitions", len(offsets))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.oldOffsets = offsets
	return nil
}

func (c *Consumer) isRunning() bool { return task.Closed(c.running) }
