package node

import (
	"context"

	"github.com/sluicehq/sluice/actors/agent"
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/tap"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/internal/dlq"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/fleet/edge"
	"github.com/sluicehq/sluice/runtime/internal/link"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/nodestats"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/runtime/internal/registry/hosted"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/certs"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
	"github.com/sluicehq/sluice/runtime/internal/tier"
	"github.com/sluicehq/sluice/topologies"
)

// These released methods of Node only pass a call on to a part. A new method belongs to its part alone.

// Status is how the node is now.
func (n *Node) Status() admin.Status { return n.reporter.Status() }

// BriefStatus is Status without topics and partitions, which are most of its cost.
func (n *Node) BriefStatus() admin.Status { return n.reporter.BriefStatus() }

// Details is what the cluster's overview needs of this node besides its Status.
func (n *Node) Details() nodestats.Details { return n.reporter.Details() }

// Traffic is what the node exchanges with clients and with other nodes.
func (n *Node) Traffic(ctx context.Context) nodestats.Traffic { return n.reporter.Traffic(ctx) }

// Plan says what Deploy would do, or why it would not.
func (n *Node) Plan(t *topologies.Topology) (topologies.Plan, error) { return n.agents.Plan(t) }

// Deploy makes t the running topology of its name. When an agent of it cannot
// start, those already changed go back to what they were.
func (n *Node) Deploy(ctx context.Context, t *topologies.Topology) (topologies.Plan, error) {
	return n.agents.Deploy(ctx, t)
}

// Undeploy stops and forgets the topology called name. What its durable
// channels hold stays on disk.
func (n *Node) Undeploy(ctx context.Context, name string) error { return n.agents.Undeploy(ctx, name) }

// Registry keeps what is deployed over the API; nil where the node serves no
// topics.
func (n *Node) Registry() deploy.Registry { return n.agents.Registry() }

// LeftBehind says which events Stop has lost with memory channels, or left staged for S3.
func (n *Node) LeftBehind() error { return n.agents.LeftBehind() }

// Agent finds a running agent, for the admin API.
func (n *Node) Agent(name string) (*agent.Agent, bool) { return n.agents.agent(name) }

// Taps samples the events of the node's agents.
func (n *Node) Taps() *tap.Hub { return n.agents.taps }

// DeadLetters is the node's dead-letter queues, for the admin API.
func (n *Node) DeadLetters() *dlq.Service { return n.agents.deadLetters }

// Broker is what serves topics on this node; nil where nothing does.
func (n *Node) Broker() *broker.Broker { return n.cluster.Broker() }

// Metadata returns the cluster's metadata, with every change that was made before the call.
func (n *Node) Metadata(ctx context.Context) (*controller.Image, error) {
	return n.cluster.Metadata(ctx)
}

// ClusterID is the id of the cluster that the node is in; "" without a broker.
func (n *Node) ClusterID() string { return n.cluster.ClusterID() }

// ClusterAddr is where other nodes find this one; "" where it is alone, or meets
// them at a NATS server outside.
func (n *Node) ClusterAddr() string { return n.cluster.ClusterAddr() }

// Cluster is what this node knows of all nodes.
func (n *Node) Cluster() (admin.ClusterStatus, error) { return n.clusterAdmin.Cluster() }

// Drain has a node hand over what it leads; see admin.DrainNode.
func (n *Node) Drain(ctx context.Context, d admin.DrainNode) error {
	return n.clusterAdmin.Drain(ctx, d)
}

// Move puts replicas of partitions on other nodes.
func (n *Node) Move(ctx context.Context, moves []admin.Move) error {
	return n.clusterAdmin.Move(ctx, moves)
}

// Balance spreads replicas and leaders evenly.
func (n *Node) Balance(ctx context.Context, dryRun bool) ([]admin.Move, error) {
	return n.clusterAdmin.Balance(ctx, dryRun)
}

// ScaleReplicas gives all partitions of a topic so many replicas.
func (n *Node) ScaleReplicas(ctx context.Context, s admin.ScaleReplicas) error {
	return n.clusterAdmin.ScaleReplicas(ctx, s)
}

// Throttle sets or deletes reassignment.throttled.rate for all nodes.
func (n *Node) Throttle(ctx context.Context, t admin.Throttle) error {
	return n.clusterAdmin.Throttle(ctx, t)
}

// KafkaAddr is where the node listens for Kafka's protocol; "" where it does not.
func (n *Node) KafkaAddr() string { return n.kafka.KafkaAddr() }

// AdvertisedAddr returns the HOST:PORT that clients of the first Kafka listener are told
// to connect to, or "" without a listener.
func (n *Node) AdvertisedAddr() string { return n.kafka.AdvertisedAddr() }

// LocalClients returns what makes Kafka clients for the admin API; nil without a broker.
func (n *Node) LocalClients() *localclient.Factory { return n.kafka.LocalClients() }

// Peers carries admin API requests between this node and the others.
func (n *Node) Peers() *peerhttp.Network { return n.kafka.peers }

// Schemas returns the node's schema registry and its decoder.
func (n *Node) Schemas() (*hosted.Registry, *schema.Decoder) {
	return n.kafka.schemas.registry, n.kafka.schemas.decoder
}

// Problems keep the node from doing its work. It does not wait for the disk.
func (n *Node) Problems() []admin.NodeProblem { return n.reporter.liveness() }

// Tiering returns the node's tiered storage, or nil.
func (n *Node) Tiering() *tier.Service { return n.kafka.tiering }

// Links is for the admin API.
func (n *Node) Links() *link.Service { return n.links }

// AdminAccess returns the rules for who may use the node's admin API.
func (n *Node) AdminAccess() *httpauth.Guard { return n.security.access }

// Authorizer returns what checks requests against the ACLs; nil if nothing does.
func (n *Node) Authorizer() *acl.Authorizer { return n.security.authorizer }

// Certificates returns what reloads the node's certificates when their files change.
func (n *Node) Certificates() *certs.Watcher { return n.security.certs }

// ActorTree is the supervision tree.
func (n *Node) ActorTree() admin.ActorNode { return n.actors.ActorTree() }

// InspectActor is the part of the tree at path.
func (n *Node) InspectActor(path string) (admin.ActorNode, error) { return n.actors.InspectActor(path) }

// RestartActor starts the actor at path anew, also one that was given up.
func (n *Node) RestartActor(path string) error { return n.actors.RestartActor(path) }

// KillActor makes the actor at path fail; its supervisor heals that.
func (n *Node) KillActor(path string) error { return n.actors.KillActor(path) }

// AllowsChaos reports whether actors may be killed and restarted over the admin API.
func (n *Node) AllowsChaos() bool { return n.env.Config.AllowChaos }

// Faults holds the faults that were injected into this node.
func (n *Node) Faults() *faults.Registry { return n.faults }

// Chaos injects and heals the faults of the node's cluster.
func (n *Node) Chaos() *faults.Cluster { return n.chaos }

// Cipher returns what encrypts the node's data directory, or nil.
func (n *Node) Cipher() *encryption.Cipher { return n.env.store.Cipher() }

// RotateKey makes the data directory depend on the active key of keys alone. Do not call
// it during or after Stop.
func (n *Node) RotateKey(keys *encryption.Keyring) error { return n.env.store.RotateKey(keys) }

// EdgeStore is where an edge host keeps its identity and its topologies.
func (n *Node) EdgeStore() edge.Store { return n.env.store }
