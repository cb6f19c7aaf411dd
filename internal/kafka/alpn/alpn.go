// Package alpn has the protocol names by which TLS clients of a controller's port say what they are.
package alpn

const (
	// Node is another node of the cluster.
	Node = "sluice-node"
	// Client speaks Kafka's protocol. Of Kafka's clients, only those written in Go need to say so.
	Client = "kafka"
)
