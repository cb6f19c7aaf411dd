package broker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/topologies/configs"
)

// groupTopic is the internal topic that the coordinators of groups keep their
// logs in.
const groupTopic = "__consumer_offsets"

// Coordination starts this node's coordinators of groups, transactions and share groups,
// and finds them on whichever node they are. It has no lock: only placement starts and stops those
// of groups and transactions, and it publishes each list whole.
type Coordination struct {
	env           *nodeEnv
	catalog       *Catalog
	leaders       *Leaders
	appender      *Appender
	progress      *Progress
	minProducerID int64 // see unmarkedMinProducerID

	groups coordinators[group.Ref]
	txns   coordinators[txn.Ref]
	share  atomic.Pointer[share.Ref]
}

// Group finds the coordinator of a group on this node. The first question brings
// the topic of groups into being, and is answered by ErrCoordinatorLoading.
// A NotCoordinatorError says which node to ask instead.
func (c *Coordination) Group(groupID string) (group.Ref, error) { return c.groups.find(groupID) }

// Groups are all coordinators of groups on this node.
func (c *Coordination) Groups() []group.Ref { return c.groups.here() }

// GroupsToList is Groups, and the error code for a ListGroups while some groups have no coordinator.
func (c *Coordination) GroupsToList() ([]group.Ref, int16) { return toList(&c.groups) }

// TxnsToList is GroupsToList for a ListTransactions.
func (c *Coordination) TxnsToList() ([]txn.Ref, int16) { return toList(&c.txns) }

func toList[R coordinator](c *coordinators[R]) ([]R, int16) {
	list, err := c.listed()
	if err != nil {
		return list, coordinatorCode(err)
	}
	return list, 0
}

// HasGroups says whether the coordinators of groups have somewhere to be. Their
// topic is made when Group is first asked, and AwaitGroups waits for that.
func (c *Coordination) HasGroups() bool { return c.groups.made() }

// AwaitGroups returns when the coordinators of groups that belong here run.
func (c *Coordination) AwaitGroups(ctx context.Context) error {
	return c.progress.AwaitTopics(ctx, c.groups.topic.Name)
}

// HasTxns is HasGroups for the coordinators of transactions.
func (c *Coordination) HasTxns() bool { return c.txns.made() }

// AwaitTxns is AwaitGroups for the coordinators of transactions.
func (c *Coordination) AwaitTxns(ctx context.Context) error {
	return c.progress.AwaitTopics(ctx, c.txns.topic.Name)
}

// GroupPartition is the partition in which the coordinator of a group, wherever it
// is, keeps what it knows.
func (c *Coordination) GroupPartition(groupID string) (partition.ID, error) {
	index, err := c.groups.slot(groupID)
	return partition.ID{Topic: groupTopic, Index: index}, err
}

func (c *Coordination) startGroups(log partition.Ref) (group.Ref, error) {
	return group.Start(c.env.under, group.Env{
		Tree: c.env.Tree, Logger: c.env.Log, Log: log, Wall: c.env.Tree.Faults().Now, Config: c.env.Settings.Groups.OrDefaults(),
		World: func() group.World { return group.OfImage(c.catalog.image()) }, SyncWorld: c.catalog.Controller().CatchUp, Memory: c.env.Memory.Groups,
	})
}

// Txn is Group for a transactional id.
func (c *Coordination) Txn(transactionalID string) (txn.Ref, error) {
	return c.txns.find(transactionalID)
}

func (c *Coordination) startTxns(log partition.Ref) (txn.Ref, error) {
	return txn.Start(c.env.under, txn.Env{
		Tree: c.env.Tree, Logger: c.env.Log, Log: log, Wall: c.env.Tree.Faults().Now,
		Config: txn.Config{
			MaxTimeout: c.env.millis("transaction.max.timeout.ms"), Expiration: c.env.millis("transactional.id.expiration.ms"),
			MinProducerID: cmp.Or(c.catalog.image().Lineage().Current().Micros(), c.minProducerID),
		},
		MinProducerID: func() int64 { return c.catalog.image().Lineage().Current().Micros() },
		Append:        c.appender.AppendTo, Gone: c.catalog.gone, ProducerIDs: c.catalog.Controller().AllocateProducerIDs, Memory: c.env.Memory.Transactions,
	})
}

// Share is what hands records to the members of share groups on this node.
func (c *Coordination) Share() share.Ref {
	if r := c.share.Load(); r != nil {
		return *r
	}
	return share.Ref{}
}

func (c *Coordination) startShare() error {
	r, err := share.Start(c.env.under, share.Env{
		Tree: c.env.Tree, Logger: c.env.Log, Config: c.env.Settings.Groups.OrDefaults(),
		World:     func() group.World { return group.OfImage(c.catalog.image()) },
		Partition: c.catalog.Partition, Coordinate: c.Coordinate,
		DeadLetterPartition: deadLetterTopics{c.catalog, c.progress}.partition, Append: c.appender.AppendTo,
	})
	c.share.Store(&r)
	return err
}

// AddToTxn asks the coordinator of a transactional id, on whichever node it is.
func (c *Coordination) AddToTxn(a txn.Add) {
	ref, err := c.Txn(a.TransactionalID)
	if err == nil {
		ref.Add(a)
		return
	}
	away, elsewhere := errors.AsType[*NotCoordinatorError](err)
	if !elsewhere {
		a.Done(slices.Repeat([]int16{coordinatorCode(err)}, len(a.Partitions)))
		return
	}
	unavailable := slices.Repeat([]int16{kerr.CoordinatorNotAvailable.Code}, len(a.Partitions))
	answerLater(c.env, unavailable, a.Done, func() []int16 {
		m, err := askPeer[AddedToTxn](context.Background(), c.env, away.Node, AddToTxn{
			a.TransactionalID, a.ProducerID, a.Epoch, a.Version, a.VerifyOnly, a.Wait, a.Partitions,
		})
		if err != nil || len(m.Codes) != len(a.Partitions) {
			return unavailable
		}
		return m.Codes
	})
}

func (c *Coordination) addFor(m AddToTxn, done func(AddedToTxn)) {
	ref, err := c.Txn(m.TransactionalID)
	if err != nil {
		done(AddedToTxn{slices.Repeat([]int16{coordinatorCode(err)}, len(m.Partitions))})
		return
	}
	ref.Add(txn.Add{
		TransactionalID: m.TransactionalID, ProducerID: m.ProducerID, Epoch: m.ProducerEpoch, Partitions: m.Partitions,
		Version: m.Version, VerifyOnly: m.VerifyOnly, Wait: m.Wait, Done: func(list []int16) { done(AddedToTxn{list}) },
	})
}

// coordinatorCode is what a client is told of a coordinator that cannot be asked.
func coordinatorCode(err error) int16 {
	switch {
	case errors.Is(err, ErrNotCoordinator):
		return kerr.NotCoordinator.Code
	case errors.Is(err, ErrCoordinatorLoading):
		return kerr.CoordinatorLoadInProgress.Code
	}
	return kerr.CoordinatorNotAvailable.Code
}

// Coordinate asks the coordinator of a group, on whichever node it is.
func (c *Coordination) Coordinate(id string, body kmsg.Request, done func(kmsg.Response)) {
	ref, err := c.Group(id)
	if err == nil {
		ref.Handle(group.Request{Client: group.Client{ID: "share"}, Body: body, Done: done})
		return
	}
	away, elsewhere := errors.AsType[*NotCoordinatorError](err)
	if !elsewhere {
		done(group.Refuse(body, coordinatorCode(err)))
		return
	}
	m := Coordinate{id, body.Key(), body.GetVersion(), body.AppendTo(nil)}
	unavailable := group.Refuse(body, kerr.CoordinatorNotAvailable.Code)
	answerLater(c.env, unavailable, done, func() kmsg.Response {
		answer, err := askPeer[Coordinated](context.Background(), c.env, away.Node, m)
		resp := body.ResponseKind()
		resp.SetVersion(m.Version)
		if err != nil || resp.ReadFrom(answer.Body) != nil {
			return unavailable
		}
		return resp
	})
}

func (c *Coordination) coordinateFor(m Coordinate, done func(Coordinated)) {
	body := kmsg.RequestForKey(m.Key)
	if body == nil || m.Version < 0 || m.Version > body.MaxVersion() {
		done(Coordinated{})
		return
	}
	body.SetVersion(m.Version)
	if err := body.ReadFrom(m.Body); err != nil {
		done(Coordinated{})
		return
	}
	answer := func(resp kmsg.Response) {
		resp.SetVersion(m.Version)
		done(Coordinated{resp.AppendTo(nil)})
	}
	ref, err := c.Group(m.Group)
	if err != nil {
		answer(group.Refuse(body, coordinatorCode(err)))
		return
	}
	ref.Handle(group.Request{Client: group.Client{ID: "share"}, Body: body, Done: answer})
}

// ForgetShare has all nodes reload the stored state of a share group.
func (c *Coordination) ForgetShare(groupID string) {
	c.Share().Forget(groupID)
	for _, node := range c.leaders.peers() {
		c.env.tellPeer(node, ForgetShare{groupID})
	}
}

const (
	deadLetterEnable     = "errors.deadletterqueue.group.enable"
	deadLetterPrefix     = "errors.deadletterqueue.topic.name.prefix"
	deadLetterAutoCreate = "errors.deadletterqueue.auto.create.topics.enable"
)

// deadLetterTopics applies Kafka's rules for the topics that share groups may write to. The
// broker writes with no ACL check, so these keep a group's config from naming just any topic.
type deadLetterTopics struct {
	catalog  *Catalog
	progress *Progress
}

// partition implements share.Env.DeadLetterPartition.
func (d deadLetterTopics) partition(ctx context.Context, name string, source int32) (partition.ID, int, error) {
	if prefix := d.config(deadLetterPrefix); !strings.HasPrefix(name, prefix) {
		return partition.ID{}, 0, fmt.Errorf("topic %s does not begin with %q; name another, or change the broker config %s", name, prefix, deadLetterPrefix)
	}
	if _, exists := d.catalog.image().Topic(name); !exists {
		if err := d.create(ctx, name); err != nil {
			return partition.ID{}, 0, err
		}
	}
	image := d.catalog.image()
	t, exists := image.Topic(name)
	if !exists {
		return partition.ID{}, 0, fmt.Errorf("topic %s: %w", name, ErrUnknownPartition)
	}
	values := d.catalog.env.configs(image, t)
	if !strings.EqualFold(values[deadLetterEnable], "true") {
		return partition.ID{}, 0, fmt.Errorf("topic %s takes no dead letters; set its config %s=true", name, deadLetterEnable)
	}
	maxBytes, err := strconv.Atoi(values["max.message.bytes"])
	return partition.ID{Topic: name, Index: source % int32(t.Lasting())}, maxBytes, err
}

func (d deadLetterTopics) create(ctx context.Context, name string) error {
	if !strings.EqualFold(d.config(deadLetterAutoCreate), "true") {
		return fmt.Errorf("topic %s does not exist; create it with %s=true, or set the broker config %s=true", name, deadLetterEnable, deadLetterAutoCreate)
	}
	results, err := d.catalog.Controller().CreateTopics(ctx, []controller.NewTopic{{
		Name: name, Partitions: -1, Factor: -1,
		Configs: map[string]*string{deadLetterEnable: new("true"), "message.timestamp.type": new("CreateTime")},
	}}, false)
	if err := controller.FirstError(results, err); err != nil {
		return fmt.Errorf("create topic %s: %w", name, err)
	}
	return d.progress.AwaitTopics(ctx, name)
}

// config is the value of a broker config on this node.
func (d deadLetterTopics) config(name string) string {
	c, _ := configs.Broker.Find(name)
	s := d.catalog.env.Settings
	image := d.catalog.image()
	return image.Values(image.ResourceOf(s.Node), c, s.Node, s.Configs)[0].Text
}
