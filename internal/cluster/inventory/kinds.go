package inventory

import "slices"

// Scope says which copies of a cluster have a kind. A backup file has every kind.
type Scope int

// The scopes.
const (
	// Everywhere is the tier and a standby.
	Everywhere Scope = iota
	// AtFailover is Everywhere, but it acts on the outside, so a standby only keeps it until it takes over.
	AtFailover
	// RestoreOnly is the tier: it is about nodes that a standby has its own of.
	RestoreOnly
	// Separately is Everywhere, but not as an Item: it needs placement, or is merged.
	Separately
	// Local describes this cluster's own nodes or store. A copy makes its own.
	Local
)

// Kind declares one kind of metadata.
type Kind struct {
	Name  string
	Scope Scope
	// Mark is the controller.Mark of the subsystem that acts on the kind; "" if none.
	Mark string
}

// Itemized reports whether copies carry the kind as items.
func (k Kind) Itemized() bool { return k.Scope < Separately }

// Host is the kind of an edge host.
const Host = "fleet-host"

// The kinds that the controller interprets. Every other is a kind of its objects.
const (
	FeatureLevel = "feature-level"
	BrokerConfig = "broker" // of all brokers
	NodeConfig   = "node-config"
	GroupConfig  = "group"
	Quota        = "quota"
	User         = "user"
	ACL          = "acl"
	Scaling      = "scaling"      // the history of an ordered topic, by its name
	RemovedEnds  = "removed-ends" // its scaling.RemovedEnds, by its name
	GrowthFloor  = "growth-floor" // of a recovered topic, by its name
	OffsetGaps   = "offset-gaps"  // its offsetgap.Recorded, by its name
	Topology     = "topology"
	SinkScale    = "sink-scale"
	Pause        = "pause"

	Topic       = "topic"
	Lineage     = "lineage"
	ProducerIDs = "producer-ids"
	Cluster     = "cluster"
	Node        = "node"
	Drain       = "drain"
	Placement   = "placement" // of replicas and agents
)

// kinds are in the order in which they must be written.
var kinds = []Kind{
	{Name: FeatureLevel},
	{Name: BrokerConfig},
	{Name: NodeConfig, Scope: RestoreOnly},
	{Name: GroupConfig},
	{Name: Quota},
	{Name: User},
	{Name: ACL},
	{Name: "delegation-token"},
	{Name: Scaling},
	{Name: RemovedEnds},
	{Name: GrowthFloor},
	{Name: OffsetGaps},

	{Name: "fleet-certificate", Scope: AtFailover, Mark: "fleet"},
	{Name: "fleet-token", Scope: AtFailover, Mark: "fleet"},
	{Name: Host, Scope: AtFailover, Mark: "fleet"},
	{Name: "fleet-rollout", Scope: AtFailover, Mark: "fleet"},

	{Name: Topology, Scope: AtFailover},
	{Name: SinkScale, Scope: AtFailover},
	{Name: Pause, Scope: AtFailover},

	{Name: "link-standby", Mark: "links"},
	{Name: "mirror", Scope: AtFailover, Mark: "links"},
	{Name: "link-item", Scope: AtFailover, Mark: "links"},
	{Name: "link-finding", Scope: AtFailover, Mark: "links"},
	{Name: "link-copy-back", Scope: RestoreOnly},
	{Name: "link-source", Scope: RestoreOnly, Mark: "links"},
	{Name: "link", Scope: AtFailover, Mark: "links"},

	{Name: Topic, Scope: Separately},
	{Name: Lineage, Scope: Separately},
	{Name: ProducerIDs, Scope: Separately}, // a generation continues beyond them
	{Name: "feature", Scope: Separately},   // see Kind.Mark

	{Name: Cluster, Scope: Local},
	{Name: Node, Scope: Local},
	{Name: Drain, Scope: Local},
	{Name: Placement, Scope: Local},
	{Name: "cordoned-node", Scope: Local},
	{Name: "balance", Scope: Local},
	{Name: "link-contact", Scope: Local},
	{Name: "link-rehearsal", Scope: Local},
	{Name: "tier", Scope: Local},
	{Name: "tier-topic", Scope: Local},
	{Name: "tier-restored", Scope: Local},
	{Name: "tier-deleted", Scope: Local}, // the catalog lists them beside the topics
	{Name: "tier-restoring", Scope: Local},
}

func rank(kind string) int {
	if at := slices.IndexFunc(kinds, func(k Kind) bool { return k.Name == kind }); at >= 0 {
		return at
	}
	return len(kinds)
}

// KindOf finds a kind. One that is not declared, such as an embedder's, is carried everywhere.
func KindOf(name string) (k Kind, declared bool) {
	if at := rank(name); at < len(kinds) {
		return kinds[at], true
	}
	return Kind{Name: name}, false
}

// OfTopic reports whether the items of a kind are named after a topic, and go wherever that goes.
func OfTopic(kind string) bool { return kind == Scaling || kind == OffsetGaps || OnlyRises(kind) }

// OnlyRises reports whether the items of a kind are offsets that no put lowers or deletes.
func OnlyRises(kind string) bool { return kind == RemovedEnds || kind == GrowthFloor }
