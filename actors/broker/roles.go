package broker

import (
	"context"
	"strconv"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/actors/txn"
)

// groupTopic is the internal topic that the coordinators of groups keep their
// logs in.
const groupTopic = "__consumer_offsets"

// Group finds the coordinator of a group on this node. The first question brings
// the topic of groups into being, and is answered by ErrCoordinatorLoading.
// A NotCoordinatorError says which node to ask instead.
func (b *Broker) Group(groupID string) (group.Ref, error) { return b.groups.find(groupID) }

// Groups are all coordinators of groups on this node.
func (b *Broker) Groups() []group.Ref { return b.groups.here() }

// HasGroups says whether the coordinators of groups have somewhere to be. Their
// topic is made when Group is first asked, and AwaitGroups waits for that.
func (b *Broker) HasGroups() bool { return b.groups.made() }

// AwaitGroups returns when the coordinators of groups that belong here run.
func (b *Broker) AwaitGroups(ctx context.Context) error {
	return b.AwaitTopics(ctx, b.groups.topic.Name)
}

// HasTxns is HasGroups for the coordinators of transactions.
func (b *Broker) HasTxns() bool { return b.txns.made() }

// AwaitTxns is AwaitGroups for the coordinators of transactions.
func (b *Broker) AwaitTxns(ctx context.Context) error { return b.AwaitTopics(ctx, b.txns.topic.Name) }

// GroupPartition is the partition in which the coordinator of a group, wherever it
// is, keeps what it knows.
func (b *Broker) GroupPartition(groupID string) (partition.ID, error) {
	index, err := b.groups.slot(groupID)
	return partition.ID{Topic: groupTopic, Index: index}, err
}

func (b *Broker) startGroups(_ int32, log partition.Ref) (group.Ref, error) {
	return group.Start(b.under, group.Env{
		Tree: b.env.Tree, Logger: b.env.Log, Log: log, Wall: b.env.Tree.Faults().Now, Config: b.env.Settings.Groups.OrDefaults(),
		World: func() group.World { return group.OfImage(b.image()) }, Memory: b.env.Memory.Groups,
	})
}

// Txn is Group for a transactional id.
func (b *Broker) Txn(transactionalID string) (txn.Ref, error) { return b.txns.find(transactionalID) }

// Txns are all coordinators of transactions on this node.
func (b *Broker) Txns() []txn.Ref { return b.txns.here() }

func (b *Broker) startTxns(_ int32, log partition.Ref) (txn.Ref, error) {
	return txn.Start(b.under, txn.Env{
		Tree: b.env.Tree, Logger: b.env.Log, Log: log, Wall: b.env.Tree.Faults().Now,
		Config: txn.Config{
			MaxTimeout: b.millis("transaction.max.timeout.ms"), Expiration: b.millis("transactional.id.expiration.ms"),
			MinProducerID: int64(b.restored.Incarnation),
		},
		Append: b.AppendTo, Gone: b.gone, ProducerIDs: b.Controller().AllocateProducerIDs, Memory: b.env.Memory.Transactions,
	})
}

// gone says whether a partition is not in the metadata. Who leads the metadata is
// asked: here a topic that was just made may not be known yet.
func (b *Broker) gone(ctx context.Context, id partition.ID) (bool, error) {
	there := func() bool {
		t, ok := b.image().Topic(id.Topic)
		return ok && id.Index >= 0 && int(id.Index) < len(t.Partitions)
	}
	if there() {
		return false, nil
	}
	// To check whether it could be made changes nothing, and returns when all that
	// the leader knows has come here.
	if _, err := b.Controller().CreateTopics(ctx, []controller.NewTopic{{Name: id.Topic, Partitions: 1, Factor: 1}}, true); err != nil {
		return false, err
	}
	return !there(), nil
}

// millis is a config that the node was started with; 0: it was not.
func (b *Broker) millis(name string) time.Duration {
	ms, err := strconv.ParseInt(b.env.Settings.Configs[name], 10, 64)
	if err != nil {
		return 0
	}
	return time.Duration(ms) * time.Millisecond
}

// Share is what hands records to the members of share groups on this node.
func (b *Broker) Share() share.Ref {
	if r := b.share.Load(); r != nil {
		return *r
	}
	return share.Ref{}
}

func (b *Broker) startShare() error {
	r, err := share.Start(b.under, share.Env{
		Tree: b.env.Tree, Logger: b.env.Log, Config: b.env.Settings.Groups.OrDefaults(),
		World:     func() group.World { return group.OfImage(b.image()) },
		Partition: b.Partition, Coordinate: b.Coordinate,
		DeadLetterPartition: deadLetterTopics{b}.partition, Append: b.AppendTo,
	})
	b.share.Store(&r)
	return err
}
