package broker

import (
	"context"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/topologies/configs"
)

// noCleanup returns the configs under which a topic keeps all its records.
func noCleanup() map[string]*string {
	return map[string]*string{"retention.ms": new("-1"), "retention.bytes": new("-1"), "cleanup.policy": new("delete")}
}

// disableCleanup keeps users' topics from deleting records by outdated configs, after a repair has
// kept a part of the only copy of the metadata. It runs before any partition starts, and can be repeated.
func (pl *Placement) disableCleanup(ctx context.Context, image *controller.Image) error {
	logs := raftLogs(pl.env.Store)
	metadata := logs[metadataLogName]
	if len(image.Brokers) > 1 || metadata == nil || pl.recovery.metadataWhole.Load() {
		return nil
	}
	if _, survived, err := metadata.Get(metadata.StateKey(persistence.KeyRepair)); !survived {
		return err
	}
	for _, t := range image.Topics() {
		isRegistry := strings.EqualFold(t.Configs[configs.RegistryGuard], "true")
		if t.Internal || isRegistry || inventory.RoleOf(t.Name) != inventory.Records || isMirror(image, t.ID) {
			continue
		}
		change, err := keepRecords(t, logs)
		if err == nil {
			err = controller.FirstError(pl.catalog.Controller().AlterConfigs(ctx, []controller.Alteration{change}, false))
		}
		if err != nil {
			return fmt.Errorf("keep the records of topic %s after a repair: %w", t.Name, err)
		}
		pl.env.Log.Warn("a repair may have lost config changes; the topic keeps all records until you set retention.ms, retention.bytes and cleanup.policy again",
			"topic", t.Name, "last_known_configs", t.Configs)
	}
	return nil
}

// keepRecords returns the change after which t deletes nothing, here or in the tier.
func keepRecords(t *controller.Topic, logs map[string]*persistence.Log) (controller.Alteration, error) {
	change := controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: t.Name}}
	values := noCleanup()
	if strings.EqualFold(t.Configs["remote.log.copy.disable"], "true") { // both retentions must then be equal
		values["local.retention.ms"], values["local.retention.bytes"] = new("-2"), new("-2")
	}
	for n := range t.Partitions {
		log := logs[partition.LogName(t.ID, int32(n))]
		if log == nil || t.Tiered() {
			continue
		}
		head, err := partition.StoredHead(log)
		if err != nil {
			return change, err
		}
		if head.Manifest != (tierstore.FileID{}) {
			values["remote.storage.enable"] = new("true")
		}
	}
	for name, value := range values {
		change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: value})
	}
	return change, nil
}
