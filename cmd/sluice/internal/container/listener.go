// Package container is what the image's default command and health check do
// differently from a node on a host.
package container

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/config"
)

// Warning is for a node whose listener OpenListener has opened.
const Warning = "--container: whoever reaches port 9092 may read and write every topic; publish it on loopback only (-p 127.0.0.1:9092:9092), or see sluice security init"

// OpenListener moves the default Kafka listener from loopback, which a published port
// does not reach, to all interfaces, and reports whether it did. It leaves a node alone
// that has listeners, a cluster or any security configured: its owner has other plans.
func OpenListener(n *config.Node, origins []config.Origin) bool {
	origin := func(name string) *config.Origin {
		return &origins[slices.IndexFunc(origins, func(o config.Origin) bool { return o.Name == name })]
	}
	if origin("kafka").From != "default" || n.ServerProperties != nil || n.Cluster.Listen != "" || n.Cluster.URL != "" || secured(n) {
		return false
	}
	n.Kafka.Listen, n.Kafka.AllowPublic = "0.0.0.0:9092", true
	*origin("kafka") = config.Origin{Name: "kafka", Value: n.Kafka.Listen, From: "--container"}
	if n.Kafka.Advertise == "" {
		n.Kafka.Advertise = "localhost:9092" // the container's own name means nothing on the host
		*origin("kafka-advertise") = config.Origin{Name: "kafka-advertise", Value: n.Kafka.Advertise, From: "--container"}
	}
	return true
}

func secured(n *config.Node) bool {
	for key, value := range n.Kafka.Configs {
		family, _, _ := strings.Cut(key, ".")
		if value != "" && slices.Contains([]string{"ssl", "sasl", "listener", "authorizer", "super"}, family) {
			return true
		}
	}
	return n.InitialUsers != ""
}
