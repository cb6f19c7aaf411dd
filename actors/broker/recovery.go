package broker

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/replica"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/configs"
)

// recovery prepares the logs of a store that was restored or repaired.
type recovery struct {
	env      *nodeEnv
	restored persistence.Restored // the last restore of the store, if any
	repaired atomic.Bool          // logs may be missing; see persistence.RepairedKey
	// metadataWhole says that the second copy has made up for all that the repair has dropped from the metadata.
	metadataWhole atomic.Bool
}

// adoptRestored prepares the logs of a node that was restored into a cluster, once, before
// any partition starts. image must be current. Only placement's goroutine calls it.
func (r *recovery) adoptRestored(image *controller.Image) error {
	if !r.restored.Adopting {
		return nil
	}
	if err := r.env.Store.AdoptLogs(r.expectedLogs(image)); err != nil {
		return fmt.Errorf("prepare the replicas of a restored node: %w", err)
	}
	r.restored.Adopting = false
	return nil
}

// expectedLogs names the logs of the replicas that image places on this node.
func (r *recovery) expectedLogs(image *controller.Image) (names []string) {
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			if r.env.belongs(&t.Partitions[n]) {
				names = append(names, partition.LogName(t.ID, int32(n)))
			}
		}
	}
	return names
}

// A repair of the store may have lost whole logs. Created as new ones, their replicas
// would vote, and could elect a leader that lacks acknowledged records.

// recreateMetadataLog is called before the metadata partition starts. A sole bootstrap voter is
// left to foundOnce.
func (r *recovery) recreateMetadataLog(bootstrapVoters []int32) error {
	if !r.repaired.Load() || r.env.Exchange == nil || slices.Equal(bootstrapVoters, []int32{r.env.Node()}) {
		return nil
	}
	if err := r.env.Store.RecreateLogs([]string{metadataLogName}); err != nil {
		return fmt.Errorf("prepare the metadata of a repaired node: %w", err)
	}
	return nil
}

// recreatePartitionLogs is called before any partition starts. image must be current.
func (r *recovery) recreatePartitionLogs(image *controller.Image) error {
	if !r.repaired.Load() {
		return nil
	}
	err := r.resolveUnknownMembers(image)
	if err == nil && r.env.Exchange != nil {
		err = r.env.Store.RecreateLogs(r.expectedLogs(image))
	}
	if err == nil {
		err = r.markEmptyLogs(image)
	}
	if err == nil {
		err = r.env.Store.Do(&persistence.Write{Deletes: [][]byte{persistence.RepairedKey()}})
	}
	if err != nil {
		return fmt.Errorf("prepare the replicas of a repaired node: %w", err)
	}
	r.repaired.Store(false)
	return nil
}

// resolveUnknownMembers decides on the logs that a repair has found without their membership. It
// keeps those that are a partition's only replica, and deletes the others. In a cluster it also
// deletes empty ones, since a recreated log is refilled from the tier.
func (r *recovery) resolveUnknownMembers(image *controller.Image) error {
	partitions := partitionsByLog(image)
	for _, log := range r.env.Store.RaftLogs() {
		p := partitions[log.Name()]
		onlyHere := p != nil && slices.Equal(p.Nodes(), []int32{r.env.Node()})
		why, err := log.Unclean()
		switch {
		case why != persistence.UncleanUnknownMembers:
		case onlyHere && (r.env.Exchange == nil || mayHaveRecords(log)):
			err = r.makeOnlyVoter(log)
		default:
			err = r.env.Store.DeleteLog(log.Name())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// markEmptyLogs marks the only replicas of which a repair has left nothing, also those that are
// being moved. They are refilled from the tier, or else start empty.
func (r *recovery) markEmptyLogs(image *controller.Image) error {
	for name, p := range partitionsByLog(image) {
		alone := slices.Equal(p.Replicas, []int32{r.env.Node()})
		if log := r.env.Store.FindLog(name); !alone || log != nil && log.Next() > 0 {
			continue
		}
		log, err := r.env.Store.OpenLog(name, persistence.LogOptions{Raft: true})
		if err == nil {
			err = r.env.Store.Do(partition.MarkRepaired(log))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// emptiedByRepair reports that log, which may be nil, is the only replica of p, and that a repair
// has left nothing of it. The operator has accepted that loss with the repair.
func emptiedByRepair(self int32, p *controller.Partition, log *persistence.Log) bool {
	if log == nil || log.LastEntry().Index > 0 || !slices.Equal(p.Replicas, []int32{self}) {
		return false
	}
	marked, err := partition.MarkedRepaired(log)
	return marked && err == nil // else it stays offline, which loses nothing
}

func partitionsByLog(image *controller.Image) map[string]*controller.Partition {
	all := map[string]*controller.Partition{}
	for _, t := range image.Topics() {
		for n := range t.Partitions {
			all[partition.LogName(t.ID, int32(n))] = &t.Partitions[n]
		}
	}
	return all
}

func (r *recovery) makeOnlyVoter(log *persistence.Log) error {
	members, err := proto.Marshal(&raftpb.ConfState{Voters: []uint64{uint64(r.env.Node())}})
	if err != nil {
		return err
	}
	w := replica.Unmark(log)
	w.Sets = append(w.Sets, persistence.KV{Key: log.StateKey(persistence.KeyConfState), Value: members})
	return r.env.Store.Do(w)
}

func mayHaveRecords(log *persistence.Log) (found bool) {
	err := log.Entries(0, func(e persistence.Entry) bool {
		found = e.Bytes > record.HeaderSize
		return !found
	})
	return found || err != nil
}

// recoveredPrefix and its id in hexadecimal name a topic whose own name is lost.
const recoveredPrefix = "recovered-"

// recoverTopics creates a topic for the logs that a repair has left without metadata, which the
// sweep would delete. Where there are other nodes, the metadata has come from them.
func (pl *Placement) recoverTopics(ctx context.Context, image *controller.Image) error {
	if len(image.Brokers) > 1 {
		return nil
	}
	var withRecords []string
	for _, log := range pl.env.Store.RaftLogs() {
		if mayHaveRecords(log) {
			withRecords = append(withRecords, log.Name())
		}
	}
	worthKeeping := storedPartitions(withRecords)
	for id, partitions := range storedPartitions(pl.env.Store.Logs()) {
		var results []controller.Result
		var err error
		name := recoveredPrefix + hex.EncodeToString(id[:])
		switch t, known := image.TopicByID(id); {
		case !known && worthKeeping[id] == 0:
			continue
		case !known:
			results, err = pl.catalog.Controller().CreateTopics(ctx, []controller.NewTopic{{Name: name, ID: id, Partitions: partitions, Factor: 1, Configs: noCleanup(), Restored: true}}, false)
		case len(t.Partitions) < int(partitions):
			name = t.Name
			results, err = pl.catalog.Controller().CreatePartitions(ctx, []controller.MorePartitions{{Name: name, Count: partitions}}, false)
		default:
			continue
		}
		if err := controller.FirstError(results, err); err != nil {
			return fmt.Errorf("keep the records of topic %s after a repair: %w", name, err)
		}
		pl.env.Log.Warn("a repair has lost metadata of a topic; its records are kept", "topic", name, "partitions", partitions)
	}
	return nil
}

// storedPartitions is how many partitions each topic has at least, by the names of its logs.
func storedPartitions(logs []string) map[controller.TopicID]int32 {
	counts := map[controller.TopicID]int32{}
	for _, name := range logs {
		var raw []byte
		var index int32
		if _, err := fmt.Sscanf(name, "topic/%x/%d", &raw, &index); err == nil && len(raw) == len(metadataTopicID) {
			id := controller.TopicID(raw)
			counts[id] = max(counts[id], index+1)
		}
	}
	delete(counts, metadataTopicID)
	return counts
}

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
