package controller

// This file has what the metadata needs for its old logs and snapshots, and for nodes of 65756b96.

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/task"
)

// thirdVotersSince is the first release that reads which partitions have a third voter.
const thirdVotersSince release.Number = 7

// A node of 65756b96 uses a feature once the metadata has an object of markKind for it. It writes
// that object when every peer has listed the feature in Changed.Features.
var (
	// plainFeatures say only that every node understands them.
	plainFeatures = []string{"schemas", "recovery", "refill", "delegation-tokens", "offsets-v3", "cut-over", "cordon", "tier-merge", "balance"}
	allFeatures   = append([]string{string(Fleet), string(Links), string(Tiering), string(streamsVersionChosen)}, plainFeatures...)
)

// recordFeatures writes the plainFeatures while a node may run 65756b96. Without them its controller
// would refuse all objects, and its replicas would take writes while a log is refilled from the tier.
func (r Ref) recordFeatures(ctx context.Context) error {
	image := r.Image()
	if image.Version() > release.Previous {
		return nil
	}
	var missing []ObjectChange
	for _, name := range plainFeatures {
		if !image.Uses(Mark(name)) {
			missing = append(missing, ObjectChange{Kind: markKind, Name: name, Value: json.RawMessage("true")})
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if err := errors.Join(task.Map(image.Brokers, func(b Broker) error { return r.checkFeatures(ctx, b) })...); err != nil {
		return err
	}
	return r.AlterObjects(ctx, missing...)
}

// featuresWait bounds checkFeatures, since a node that has just stopped still counts as up.
const featuresWait = time.Second

// checkFeatures returns a *Refusal if b runs, and lacks a feature of 65756b96.
func (r Ref) checkFeatures(ctx context.Context, b Broker) error {
	if b.Node == r.node || !b.Up() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, featuresWait)
	defer cancel()
	// An empty request changes nothing, and every release answers it.
	answer, err := ask.For[Changed](ctx, r.system, actor.NewPID(strconv.Itoa(int(b.Node)), r.pid.Id), MoveReplicas{})
	if err != nil || len(answer.Features) >= len(allFeatures) {
		return nil
	}
	return refuse(kerr.UnsupportedVersion, "node %d runs a release before 65756b96, from which there is no rolling upgrade: stop all nodes, then start them with this release", brokerid.Of(b.Node))
}

// streamsVersionChosen tells a streams.version of 0 that an operator has set from that of a cluster
// which was created by a release without streams groups.
const streamsVersionChosen Mark = "streams groups"

// ServeStreamsGroups switches streams.version on in a cluster that was created without it. It returns
// a *Refusal if an operator has switched it off.
func (r Ref) ServeStreamsGroups(ctx context.Context) error {
	if err := r.CatchUp(ctx); err != nil || r.Image().ServesStreamsGroups() {
		return err
	}
	if r.Image().Uses(streamsVersionChosen) {
		return refuse(kerr.UnsupportedVersion, "streams groups are switched off; with Kafka's tools, run: kafka-features upgrade --feature streams.version=1")
	}
	return r.one(ctx, UpdateFeatures{Features: []FeatureLevel{{Name: streamsVersion, Level: 1}}})
}

// pinStreamsVersion records that an operator chooses the level, if a valid update names it.
func (r Ref) pinStreamsVersion(ctx context.Context, features []FeatureLevel, validateOnly bool) error {
	if validateOnly || !slices.ContainsFunc(features, func(f FeatureLevel) bool { return f.Name == streamsVersion }) {
		return nil
	}
	results, err := r.ask(ctx, UpdateFeatures{Features: features, ValidateOnly: true})
	if err != nil || slices.ContainsFunc(results, func(result Result) bool { return result.Err != nil }) {
		return err
	}
	return r.Use(ctx, streamsVersionChosen)
}

// topologyDeployed is a definition as the logs of earlier releases have it.
type topologyDeployed struct {
	Name string `json:"name"`
	Text string `json:"text,omitempty"`
}

// upgrade gives a decoded change the form that this release writes.
func (c *change) upgrade() {
	if c.Deployed != nil {
		c.Deployment, c.Deployed = &Deployment{Name: c.Deployed.Name, Text: c.Deployed.Text}, nil
	}
}

// keepPredecessors takes from the image before a snapshot those that still hold: earlier releases write none.
func keepPredecessors(i, before *Image) {
	kept := maps.Clone(before.predecessors)
	maps.DeleteFunc(kept, func(node int32, _ Broker) bool {
		was, _ := before.Broker(node)
		is, _ := i.Broker(node)
		return was.Incarnation != is.Incarnation
	})
	if len(kept) > 0 {
		maps.Copy(kept, i.predecessors)
		i.predecessors = kept
	}
}

// errNoBootstrapVoters answers a node that joins a cluster whose metadata names no bootstrap voters.
var errNoBootstrapVoters = errors.New("the cluster was created by a version without multi-node support")

// isStrayItem reports an item that a controller of an earlier release did not know, and stored as an
// object. A copy must not carry it beside the topic's own, higher offsets.
func isStrayItem(o *Object) bool { return inventory.OnlyRises(o.Kind) }

// TierRestoredKind, by TopicID.Hex, has the state that each partition starts from, if an earlier release has restored the topic.
const TierRestoredKind = "tier-restored"

// TierRestoreTime names the object of TierKind with the time of an earlier release's restore, in µs.
const TierRestoreTime = "restore-time"

// RestoredFromTierMicros is that time, or 0.
func (i *Image) RestoredFromTierMicros() int64 {
	o, _ := i.Object(TierKind, TierRestoreTime)
	micros, _ := strconv.ParseInt(string(o.Value), 10, 64) // 0 without it
	return micros
}

var legacyProducersResource = Resource{inventory.Lineage, "legacy-producers"}

// LegacyProducerIDs is how many ids this cluster has given out counting from 0, as Kafka and earlier
// releases do. It is 0 until the cluster has left that range.
func (i *Image) LegacyProducerIDs() int64 {
	count, _ := strconv.ParseInt(i.configs[legacyProducersResource]["count"], 10, 64) // there may be none
	return count
}

// countLegacyProducers stages LegacyProducerIDs, if ids from next on leave that range.
func countLegacyProducers(m *machine, next int64) {
	if given, least := m.now().producers, m.settings.MinProducerID; 0 < given && given < least && least <= next {
		m.stage(change{Configs: &configsSet{legacyProducersResource, map[string]string{"count": strconv.FormatInt(given, 10)}}})
	}
}
