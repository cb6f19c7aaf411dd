package kafka

import (
	"fmt"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence/record"
)

// ceilings are the limits of a node that hold whatever a config allows.
type ceilings struct {
	requestBytes int64 // socket.request.max.bytes
	budgetBytes  int64
	fetchBytes   int64 // that one response copies
	descriptors  int64 // that clients may take
	replicates   bool
}

// ceiling is one such limit, in the unit of the config that it bounds.
type ceiling struct {
	most int64
	why  string
}

func ceilingsOf(catalog *broker.Catalog, m *Memory) ceilings {
	c := ceilings{requestBytes: int64(socketConfigsOf(catalog).requestMax), budgetBytes: m.limit, descriptors: math.MaxInt32, replicates: catalog != nil && catalog.Clustered()}
	c.fetchBytes = m.fetch.Stats().Limit / fetchShare
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) == nil {
		c.descriptors = int64(min(clientDescriptors(uint64(files.Cur)), math.MaxInt32))
	}
	return c
}

// of returns the ceilings of a broker or topic config.
func (c ceilings) of(name string) []ceiling {
	decompressed := ceiling{int64(record.TopicLimits.Bytes), "a compressed batch, once decompressed"}
	switch {
	case name == "message.max.bytes", name == "max.message.bytes":
		batch := ceiling{c.requestBytes, "a request: socket.request.max.bytes, 100 MiB at most"}
		if c.replicates && partition.ReplicatedBatchMax < batch.most {
			batch = ceiling{partition.ReplicatedBatchMax, "a batch on a node with a cluster port"}
		}
		return []ceiling{batch, decompressed, {c.budgetBytes, "the memory budget: a larger batch may exhaust the node's memory"}}
	case name == "max.decompressed.message.bytes":
		return []ceiling{decompressed}
	case strings.HasSuffix(name, "max.connections"), name == "max.connections.per.ip":
		return []ceiling{{c.budgetBytes / budgetPerConnection, connectionBudget}, {c.descriptors, descriptorLimit}}
	case name == "fetch.max.bytes":
		return []ceiling{{c.fetchBytes, "what one response copies, by the memory budget; its first batch is always whole"}}
	case name == "offset.metadata.max.bytes":
		return []ceiling{{sizeClient, "an OffsetCommit request"}}
	case strings.HasSuffix(name, "sasl.server.max.receive.size"):
		return []ceiling{{sizeGroup, "a SaslAuthenticate request"}}
	}
	return nil
}

// below describes the ceilings that are lower than a config's value, or is "".
func (c ceilings) below(name, value string) string {
	asked, _ := strconv.ParseInt(strings.TrimSpace(value), 10, 64) // what is no number has no ceiling
	var lower []string
	for _, limit := range c.of(name) {
		if limit.most < asked {
			lower = append(lower, fmt.Sprintf("%d (%s)", limit.most, limit.why))
		}
	}
	return strings.Join(lower, "; ")
}

// warn logs the lower limits of a config that is set for r, and reports whether there are any.
func (c ceilings) warn(log *slog.Logger, r controller.Resource, name string, value *string) bool {
	if value == nil {
		return false
	}
	lower := c.below(name, *value)
	if lower != "" {
		log.Warn("a lower limit applies", "config", name, "value", *value, "limit", lower, "resource", r.Kind, "name", r.Name)
	}
	return lower != ""
}

// lowerLimitsLoggedMax bounds the warnings of one start: thousands of topics may have the same config.
const lowerLimitsLoggedMax = 20

// LogLowerLimits warns of each static, dynamic or topic config that allows more than the node can serve.
func LogLowerLimits(log *slog.Logger, catalog *broker.Catalog, m *Memory) {
	limits, logged := ceilingsOf(catalog, m), 0
	check := func(r controller.Resource, values map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(values)) {
			if logged < lowerLimitsLoggedMax && limits.warn(log, r, name, new(values[name])) {
				logged++
			}
		}
	}
	image := catalog.Controller().Image()
	self := image.ResourceOf(catalog.Node())
	effective := map[string]string{}
	maps.Copy(effective, catalog.Settings().Configs)
	maps.Copy(effective, image.Configs(controller.Resource{Kind: controller.BrokerResource}))
	maps.Copy(effective, image.Configs(self))
	check(self, effective)
	for _, topic := range image.Topics() {
		if !strings.HasPrefix(topic.Name, "__") { // the node chose their configs
			check(controller.Resource{Kind: controller.TopicResource, Name: topic.Name}, topic.Configs)
		}
	}
}

// staticInt is a number that the node was started with, or else otherwise.
func staticInt(catalog *broker.Catalog, name string, otherwise int) int {
	if catalog != nil {
		if n, err := strconv.Atoi(catalog.Settings().Configs[name]); err == nil {
			return n
		}
	}
	return otherwise
}

// socketConfigs are the socket.* configs of client connections.
type socketConfigs struct {
	requestMax    int // socket.request.max.bytes
	receive, send int // socket.receive.buffer.bytes, socket.send.buffer.bytes; -1: the kernel's
}

func socketConfigsOf(catalog *broker.Catalog) socketConfigs {
	return socketConfigs{
		requestMax: staticInt(catalog, "socket.request.max.bytes", sizeMax),
		receive:    staticInt(catalog, "socket.receive.buffer.bytes", -1),
		send:       staticInt(catalog, "socket.send.buffer.bytes", -1),
	}
}

// setBuffers sizes the kernel's buffers. That fails only for a socket that is closed
// already, which its first read reports.
func (c socketConfigs) setBuffers(socket net.Conn) {
	tcp, ok := socket.(*net.TCPConn)
	if ok && c.receive > 0 {
		_ = tcp.SetReadBuffer(c.receive)
	}
	if ok && c.send > 0 {
		_ = tcp.SetWriteBuffer(c.send)
	}
}
