package controller

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/ask"
	"github.com/sluicehq/sluice/internal/task"
)

// Feature names a capability whose data older nodes cannot read.
type Feature string

// The features that a cluster enables at their first use.
const (
	FeatureFleet   Feature = "fleet"
	FeatureLinks   Feature = "links"
	FeatureTiering Feature = "tiering"
	FeatureSchemas Feature = "schemas"
	// FeatureRecovery covers what restores, backups in the tier and failbacks write.
	FeatureRecovery Feature = "recovery"
	// FeatureRefill says that no node serves a log while it is refilled from the tier.
	FeatureRefill Feature = "refill"
	// FeatureTierMerge says that every node reads tiered objects across a merge, and finds a manifest in an object's footer.
	FeatureTierMerge Feature = "tier-merge"
	// FeatureDelegationTokens says that every node can check a login with a delegation token.
	FeatureDelegationTokens Feature = "delegation-tokens"
	// FeatureOffsetsV3 says that every node reads the topic id that follows a committed offset of version 3.
	FeatureOffsetsV3 Feature = "offsets-v3"
	// FeatureCutover covers what a promotion keeps for applications that move in, and for their way back.
	FeatureCutover Feature = "cut-over"
	// FeatureBalance says that every node reports its load, and can continue a balance as the controller.
	FeatureBalance Feature = "balance"
)

// understood are the features of this version.
var understood = []Feature{
	FeatureFleet, FeatureLinks, FeatureTiering, FeatureSchemas, FeatureRecovery, FeatureRefill, FeatureDelegationTokens, FeatureOffsetsV3, featureStreams,
	FeatureCutover, featureCordon, FeatureTierMerge, FeatureBalance, featureThirdVoters,
}

// featureKind is the kind of the objects that record enabled features.
const featureKind = "feature"

// Enabled reports whether Enable has succeeded for f, on any node.
func (i *Image) Enabled(f Feature) bool {
	_, ok := i.Object(featureKind, string(f))
	return ok
}

// WritesOffsetsV3 reports whether FeatureOffsetsV3 holds. It came in the same release as streams
// groups, so a new cluster has it from its first commit.
func (i *Image) WritesOffsetsV3() bool { return i.ServesStreamsGroups() || i.Enabled(FeatureOffsetsV3) }

// AnyEnabled reports whether the metadata has objects, which older releases cannot read.
func (i *Image) AnyEnabled() bool { return len(i.Objects(featureKind)) > 0 }

// Enable permanently records that the cluster uses f. It returns a *Refusal unless every
// node confirms that it understands f; once f is enabled, it asks nobody.
func (r Ref) Enable(ctx context.Context, f Feature) error {
	if r.Image().Enabled(f) {
		return nil
	}
	if err := r.CatchUp(ctx); err != nil || r.Image().Enabled(f) {
		return err
	}
	if err := r.confirmSupport(ctx, f); err != nil {
		return err
	}
	return r.AlterObjects(ctx, ObjectChange{Kind: featureKind, Name: string(f), Value: json.RawMessage("true")})
}

// CanEnable makes the checks of Enable, and changes nothing.
func (r Ref) CanEnable(ctx context.Context, f Feature) error {
	if r.Image().Enabled(f) {
		return nil
	}
	return r.confirmSupport(ctx, f)
}

// confirmSupport returns a *Refusal unless every node confirms that it understands f.
func (r Ref) confirmSupport(ctx context.Context, f Feature) error {
	if f == FeatureRecovery && r.Image().ServesStreamsGroups() { // those came later, so a node that is down need not say it
		return nil
	}
	brokers := r.Image().Brokers
	obstacles := make([]string, len(brokers))
	var all task.Group
	for i, b := range brokers {
		if b.Node != r.node && b.State != Gone {
			all.Start(func() { obstacles[i] = r.obstacleTo(ctx, f, b) })
		}
	}
	all.Wait()
	if obstacles = slices.DeleteFunc(obstacles, func(s string) bool { return s == "" }); len(obstacles) > 0 {
		return refuse(kerr.PolicyViolation, "every node must support %s before its first use: %s", f, strings.Join(obstacles, "; "))
	}
	return nil
}

// obstacleTo says why b keeps f from being enabled, or "".
func (r Ref) obstacleTo(ctx context.Context, f Feature, b Broker) string {
	ctx, cancel := context.WithTimeout(ctx, farMax)
	defer cancel()
	node := strconv.Itoa(int(b.Node))
	// An empty request changes nothing, and every version answers it.
	answer, err := ask.For[Changed](ctx, r.system, actor.NewPID(node, r.pid.Id), MoveReplicas{})
	if b.Name != "" {
		node = b.Name
	}
	switch {
	case err != nil:
		return "node " + node + " does not answer, so start or remove it"
	case !slices.Contains(answer.Features, f):
		return "node " + node + " runs an older version, so upgrade it"
	}
	return ""
}
