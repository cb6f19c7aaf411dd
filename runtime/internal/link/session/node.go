package session

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmem"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/peerhttp"
	"github.com/sluicehq/sluice/topologies/configs"
)

// BrokerServices are what links use of a broker.
type BrokerServices struct {
	Catalog *broker.Catalog
	Leaders *broker.Leaders
}

// Node is this node as all work on links sees it. It is safe for concurrent use.
type Node struct {
	Broker  func() BrokerServices
	Clients *localclient.Factory
	Peers   *peerhttp.Network
	Log     *slog.Logger
	Memory  *linkmem.Budget
	// CheckStore fails if the tier shows that a primary with a lineage runs.
	CheckStore func(context.Context, lineage.Lineage) error
	// HasEdgeAgents reports whether the text of a topology has agents for edge hosts.
	HasEdgeAgents func(topology string) bool

	cached atomic.Pointer[mirror.View]
}

// Control returns the cluster's controller.
func (n *Node) Control() controller.Ref { return n.Broker().Catalog.Controller() }

// View returns the metadata that this node has now.
func (n *Node) View() *mirror.View {
	v := n.cached.Load()
	if image := n.Control().Image(); v == nil || v.Image != image {
		v = mirror.NewView(image)
		n.cached.Store(v)
	}
	return v
}

// Coordinates reports whether the controller runs on this node.
func (n *Node) Coordinates() bool {
	return n.Broker().Leaders.ControllerNode() == n.Broker().Catalog.Node()
}

// Leading returns the partitions of mirrors that this node leads.
func (n *Node) Leading(mirrors []mirror.Topic) (refs []partition.MirrorRef) {
	for _, id := range mirror.PartitionsOf(mirrors...) {
		if ref, err := n.Broker().Catalog.Partition(id); err == nil && ref.Leading() {
			refs = append(refs, partition.MirrorRef{Ref: ref, Epoch: ref.LeaderEpoch()})
		}
	}
	return refs
}

// Put writes objects in order, atomically as far as they fit into one request.
func (n *Node) Put(ctx context.Context, changes ...controller.ObjectChange) error {
	const requestBytes = 900 << 10
	for len(changes) > 0 {
		count, size := 1, len(changes[0].Value)
		for ; count < len(changes) && size+len(changes[count].Value) < requestBytes; count++ {
			size += len(changes[count].Name) + len(changes[count].Value)
		}
		if err := n.Control().AlterObjects(ctx, changes[:count]...); err != nil {
			return err
		}
		changes = changes[count:]
	}
	return nil
}

// SourceConfig is the value that a topic has at the source.
func (n *Node) SourceConfig(m mirror.Topic, name string) string {
	return cmp.Or(m.Configs[name], n.DefaultOf(name))
}

// Compacted reports whether the source compacts a topic.
func (n *Node) Compacted(m mirror.Topic) bool {
	return strings.Contains(n.SourceConfig(m, "cleanup.policy"), "compact")
}

// CompactedHere reports whether this cluster does.
func (n *Node) CompactedHere(m mirror.Topic) bool {
	return strings.Contains(n.LocalConfig(m, "cleanup.policy"), "compact")
}

// DefaultOf is the value that a topic has here unless it sets one.
func (n *Node) DefaultOf(name string) string { return n.LocalConfig(mirror.Topic{}, name) }

// LocalConfig is the value that a topic has here.
func (n *Node) LocalConfig(m mirror.Topic, name string) string {
	config, _ := configs.Topic.Find(name)
	topic, catalog := controller.Resource{Kind: controller.TopicResource, Name: m.Topic}, n.Broker().Catalog
	return n.View().Values(topic, config, catalog.Node(), catalog.Settings().Configs)[0].Text
}

// TombstoneRetention reads a value of delete.retention.ms as compaction does.
func TombstoneRetention(config string) time.Duration {
	ms, _ := strconv.ParseInt(config, 10, 64) // it was checked
	return period.Tombstones.Of(time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond)
}
