package node

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies/configs"
)

// brokerConfigs are the broker configs of one node at one time.
type brokerConfigs struct {
	image *controller.Image
	node  int32
	given map[string]string // at start
}

// lookup is the value that was set for name, at run time or at start.
func (c brokerConfigs) lookup(name string) (value string, set bool) {
	if value, set = c.image.BrokerConfig(c.node, name); !set {
		value, set = c.given[name]
	}
	return value, set
}

func (c brokerConfigs) text(name string) string {
	if value, set := c.lookup(name); set {
		return value
	}
	return configs.Broker.Default(name)
}

func (c brokerConfigs) number(name string) int {
	n, _ := strconv.Atoi(c.text(name)) // validated when it was set
	return n
}

// connecting are the connection limits for a listener.
func (c brokerConfigs) connecting(listener string) kafka.Connecting {
	own := "listener.name." + strings.ToLower(security.ListenerName(listener)) + "."
	_, perIPSet := c.lookup("max.connections.per.ip")
	return kafka.Connecting{
		Connections: c.number("max.connections"), CreationRate: c.number("max.connection.creation.rate"),
		PerIP: c.number("max.connections.per.ip"), LimitLoopback: perIPSet, PerIPOverrides: c.text("max.connections.per.ip.overrides"),
		ListenerConnections: c.number(own + "max.connections"), ListenerCreationRate: c.number(own + "max.connection.creation.rate"),
	}
}

// checkConfigs is for the broker configs of an embedder, which no flag or file has checked.
// It returns the names that have no effect there.
func checkConfigs(given map[string]string) (ignored []string, _ error) {
	for _, name := range slices.Sorted(maps.Keys(given)) {
		c, known := configs.Broker.Find(name)
		if !known || name == "num.partitions" || name == "default.replication.factor" {
			ignored = append(ignored, name)
		} else if err := c.Check(given[name]); err != nil {
			return nil, fmt.Errorf("broker configs: %w", err)
		}
	}
	return ignored, nil
}

// watchConfigs has the servers follow those configs that are theirs and may change
// while they run.
func (ks *kafkaService) watchConfigs(s *serving) (unwatch func()) {
	given := ks.brokerSettings().Configs
	listeners, _ := ks.env.Config.Kafka.Listeners() // they are open: one for each of s.kafka
	return s.broker.Catalog.Controller().Watch(func(i *controller.Image) {
		c := brokerConfigs{i, s.broker.Catalog.Node(), given}
		on := c.text("auto.create.topics.enable") == "true"
		for _, server := range s.servers() {
			server.SetAutoCreate(on)
		}
		for at, server := range s.kafka {
			server.SetConnecting(c.connecting(listeners[at].Name))
		}
		ks.autoCreate.Store(on)
	})
}

// withStaticLimits is l with the limits among the configs given at start.
func withStaticLimits(l kafka.Limits, given map[string]string) kafka.Limits {
	if ms, err := strconv.ParseInt(given["connections.max.idle.ms"], 10, 64); err == nil {
		const forever = math.MaxInt64 / 2 / int64(time.Millisecond)
		if ms < 0 || ms > forever {
			ms = forever
		}
		l.Idle = time.Duration(max(ms, 1)) * time.Millisecond
	}
	if bytes, err := strconv.Atoi(given["fetch.max.bytes"]); err == nil {
		l.FetchMax = bytes
	}
	if slots, err := strconv.Atoi(given["max.incremental.fetch.session.cache.slots"]); err == nil {
		l.Sessions = cmp.Or(slots, -1) // 0 would be the default
	}
	return l
}

// logNoEffect warns of each config given at start that has no effect. The daemon names
// those of a server.properties.
func (ks *kafkaService) logNoEffect() {
	for _, name := range slices.Sorted(maps.Keys(ks.env.Config.Kafka.Configs)) {
		if warning := configs.Broker.Warning(name); warning != "" && ks.env.Config.ServerProperties.Line(name) == nil {
			ks.env.Log.Warn(warning, "setting", "broker-configs")
		}
	}
}
