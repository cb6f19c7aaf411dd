package controller

import (
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/topologies/configs"
)

// The kinds of objects that tiered storage keeps for a topic, named by TopicID.Hex.
const (
	// TierTopicKind marks a topic that was ever tiered. It outlives the topic until the tier is purged.
	TierTopicKind = "tier-topic"
	// TierRestoringKind marks a topic whose leaders are reading it back from the tier. It takes no other writes.
	TierRestoringKind = "tier-restoring"
	// TierDeletedKind has a DeletedTopic until its backup is purged.
	TierDeletedKind = "tier-deleted"
)

const remoteStorageEnable = "remote.storage.enable"

func isTrue(value string) bool { return strings.EqualFold(strings.TrimSpace(value), "true") }

// Tiered reports whether the topic has remote.storage.enable.
func (t *Topic) Tiered() bool { return isTrue(t.Configs[remoteStorageEnable]) }

// HasTier reports whether this node has a tier configured.
func (r Ref) HasTier() bool { return r.shared.hasTier }

func (t NewTopic) tiered() bool {
	value := t.Configs[remoteStorageEnable]
	return value != nil && isTrue(*value)
}

func (a Alteration) tiered() bool {
	return slices.ContainsFunc(a.Ops, func(op ConfigOp) bool { return op.Name == remoteStorageEnable && op.Value != nil && isTrue(*op.Value) })
}

// useTiering precedes a request that may be the first to need the mark. That cannot be undone,
// so it first asks trial, the request for validation only.
func useTiering[T interface{ tiered() bool }](ctx context.Context, r Ref, validateOnly bool, items []T, trial any) error {
	if validateOnly || r.shared == nil || !r.shared.hasTier || r.Image().Uses(Tiering) || !slices.ContainsFunc(items, T.tiered) {
		return nil
	}
	results, err := r.ask(ctx, trial)
	for i, result := range results {
		if result.Err == nil && items[i].tiered() {
			return r.Use(ctx, Tiering)
		}
	}
	return err
}

// TierKind is the kind of the objects that tiered storage keeps for the cluster.
const TierKind = "tier"

// checkTiering applies Kafka's rules to a topic whose configs change from old to next.
func (m *machine) checkTiering(old, next map[string]string) error {
	was := isTrue(old[remoteStorageEnable])
	switch is := isTrue(next[remoteStorageEnable]); {
	case was && !is && !isTrue(next["remote.log.delete.on.disable"]):
		return refuse(kerr.InvalidConfig, "switching %s off deletes the tiered records: confirm with remote.log.delete.on.disable=true, or keep them and set remote.log.copy.disable=true", remoteStorageEnable)
	case !is:
		return nil
	case !was && !m.settings.HasTier:
		return refuse(kerr.InvalidConfig, "%s needs a tier: start every node with --tier", remoteStorageEnable)
	}
	value := func(name string) string {
		if text, ok := next[name]; ok {
			return strings.TrimSpace(text)
		}
		c, _ := configs.Topic.Find(name)
		return strings.TrimSpace(m.now().Values(Resource{Kind: TopicResource}, c, 0, m.settings.BrokerConfigs)[0].Text)
	}
	if slices.Contains(configs.Members(value("cleanup.policy")), "compact") {
		return refuse(kerr.InvalidConfig, "a compacted topic cannot be tiered: %s needs cleanup.policy=delete", remoteStorageEnable)
	}
	for _, unit := range []string{"ms", "bytes"} {
		number := func(prefix string) int64 {
			n, _ := strconv.ParseInt(value(prefix+unit), 10, 64) // CheckAll has passed
			return n
		}
		total, local, lag := number("retention."), number("local.retention."), number("remote.copy.lag.")
		if local == -2 {
			local = total
		}
		switch {
		case total >= 0 && (local > total || local == -1):
			return refuse(kerr.InvalidConfig, "local.retention.%s %d keeps more than retention.%[1]s %[3]d, which covers both tiers", unit, local, total)
		case local >= 0 && lag > local:
			return refuse(kerr.InvalidConfig, "remote.copy.lag.%s %d is above the local retention of %d", unit, lag, local)
		case local != total && isTrue(next["remote.log.copy.disable"]):
			return refuse(kerr.InvalidConfig, "with remote.log.copy.disable new records stay local: set local.retention.%s to -2", unit)
		}
	}
	if !m.trying && !m.now().Uses(Tiering) {
		return refuse(kerr.InvalidConfig, "%s needs a tier: start every node with --tier", remoteStorageEnable)
	}
	return nil
}

// markTiered stages the TierTopicKind of a topic, if it needs one.
func (m *machine) markTiered(name string) {
	if t := m.now().topics[name]; t.Tiered() && !m.now().wasTiered(t.ID) {
		m.putObject(Object{Kind: TierTopicKind, Name: t.ID.Hex(), Value: json.RawMessage("true"), Version: 1})
	}
}

func (i *Image) wasTiered(id TopicID) bool {
	_, ok := i.Object(TierTopicKind, id.Hex())
	return ok
}
