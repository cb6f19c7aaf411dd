package broker

// This file has what earlier releases left in the metadata and in restored stores, and the encoding
// of problems that their nodes read.

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/health"
	"github.com/sluicehq/sluice/internal/release"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

// putMissingFloors gives a growth floor to the topics that an earlier release has recovered without
// one. Only their partitions tell which those are. What fails is left to a later pass.
func (s *gapSkipper) putMissingFloors(ctx context.Context) {
	image, widths := s.catalog.image(), map[controller.TopicID]int64{}
	generations := image.Lineage()
	s.catalog.Partitions(func(ref partition.Ref) {
		topic := controller.TopicID(ref.TopicID())
		if ref.Leading() && ref.HighWatermark() >= lineage.WideGapMin && image.GrowthFloor(topic) == 0 && gapsAreFinal(image, topic) {
			widths[topic] = max(widths[topic], generations.EarlierGaps(tracesOf(ref)))
		}
	})
	var items []inventory.Item
	for topic, width := range widths {
		items = append(items, image.RaisedGrowthFloor(topic, width)...)
	}
	if len(items) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, peerMax)
	defer cancel()
	if _, err := s.catalog.Controller().PutItems(ctx, items); err != nil {
		s.env.Log.Debug("cannot set growth floors", "err", err)
		return
	}
	s.env.Log.Info("partitions that are added to topics which an earlier release recovered will begin after an offset gap", "topics", len(items))
}

func tracesOf(ref partition.Ref) lineage.Traces {
	start := ref.LocalStart()
	t := lineage.Traces{Trimmed: start > 0, End: int64(ref.HighWatermark()), Epoch: ref.LeaderEpoch()}
	for _, g := range ref.Gaps(start, time.Time{}) {
		t.Gaps = append(t.Gaps, lineage.TracedGap{Offsets: g.To - g.From, EpochBefore: ref.EpochAt(record.Offset(g.From - 1))})
	}
	return t
}

// restoredHead is what a partition of a topic that an earlier release has restored from the tier
// starts with; zero for any other.
func restoredHead(image *controller.Image, t *controller.Topic, index int32) tierstore.Head {
	o, ok := image.Object(controller.TierRestoredKind, t.ID.Hex())
	// The value is a JSON string with all heads in base64. Decoding only one keeps a start linear in the partitions.
	const width = tierstore.HeadBytes / 3 * 4
	at := len(`"`) + int(index)*width
	if !ok || at+width >= len(o.Value) || t.Partitions[index].Created != t.Partitions[0].Created {
		return tierstore.Head{}
	}
	head, _ := base64.StdEncoding.AppendDecode(nil, o.Value[at:at+width]) // ParseHead checks the length
	return tierstore.ParseHead(head)
}

// ambiguousProducerIDs is 0 for a topic that an earlier release has promoted, so that an upgrade stops no
// producer, and for the topics that only nodes write.
func ambiguousProducerIDs(image *controller.Image, t *controller.Topic, mirror controller.Object) int64 {
	var m linkapi.MirrorPolicy
	if json.Unmarshal(mirror.Value, &m) != nil || m.CutOverAt == 0 || inventory.RoleOf(t.Name) != inventory.Records {
		return 0
	}
	return image.LegacyProducerIDs()
}

// unmarkedBranch is the branch of a store that an earlier release has restored without RestoreMarks; else zero.
func unmarkedBranch(store *persistence.Store) (b branch, err error) {
	restored, err := store.Restored()
	if restored.Adopting || restored.Incarnation != 0 && IsCopy(store) {
		b.Cause = lineage.Restore
	}
	return b, err
}

// unmarkedCopyState is copied while a restore by an earlier release is unfinished.
func unmarkedCopyState(restored persistence.Restored) copyState {
	if restored.Adopting {
		return copied
	}
	return 0
}

// unmarkedMinProducerID stands in for the generation of a restore by a release without generations.
func unmarkedMinProducerID(restored persistence.Restored) int64 { return int64(restored.Incarnation) }

// unstoredClusterVersion is that of a store without clusterVersionKey: 0, unless it was in a cluster
// under an earlier release. Only those stored the bootstrap voters without the version.
func unstoredClusterVersion(store *persistence.Store) (release.Number, error) {
	if _, member, err := store.Get(foundersKey); err != nil || !member {
		return 0, err
	}
	return release.Previous, nil
}

// reportedProblems encodes the problems of a HealthReport with the names that 65756b96 reads and sends.
// Every node writes these, so other names must wait for the cluster version.
type reportedProblems []health.Problem

// wireProblem is health.Problem with other tags. The compiler keeps their fields the same.
type wireProblem struct {
	Cause                string
	Reason               string    `json:"Text"`
	Since                time.Time `json:"-"`
	More                 int
	Blocks               bool `json:"Unready"`
	Actor, Kind, Subject string
	Failed, Background   bool
	NeedsRestart         bool
}

func (list reportedProblems) MarshalJSON() ([]byte, error) {
	var wire []wireProblem
	for _, p := range list {
		wire = append(wire, wireProblem(p))
	}
	return json.Marshal(wire)
}

func (list *reportedProblems) UnmarshalJSON(text []byte) error {
	var wire []wireProblem
	err := json.Unmarshal(text, &wire)
	*list = nil
	for _, p := range wire {
		*list = append(*list, health.Problem(p))
	}
	return err
}
