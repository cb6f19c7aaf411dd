package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/transport"
)

// nodes are several servers, with the brokers of one cluster behind them.
type nodes struct {
	*brokertest.Cluster
	t       testing.TB
	servers map[int32]*Server
	addrs   map[int32]string
}

func startNodes(t testing.TB, racks ...string) *nodes {
	t.Helper()
	c := &nodes{Cluster: brokertest.StartCluster(t, racks...), t: t, servers: map[int32]*Server{}, addrs: map[int32]string{}}
	t.Cleanup(func() {
		for n := range c.servers {
			c.cut(n)
		}
	})
	for n := range c.Nodes {
		c.listen(n)
	}
	return c
}

// listen serves clients on a node.
func (c *nodes) listen(n int32) {
	c.t.Helper()
	s := New(Options{Broker: c.Nodes[n].Broker, AutoCreateTopics: true})
	addr, err := s.Listen("127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	c.servers[n], c.addrs[n] = s, addr.String()
	host, port, _ := net.SplitHostPort(addr.String())
	number, _ := strconv.Atoi(port)
	if err := c.Nodes[n].Registrar.RegisterListeners(c.within(), host, int32(number), ""); err != nil {
		c.t.Fatal(err)
	}
}

func (c *nodes) within() context.Context {
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	c.t.Cleanup(cancel)
	return ctx
}

// cut ends the connections of a node in the middle of what they do.
func (c *nodes) cut(n int32) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = c.servers[n].Close(ctx)
	if f := c.servers[n].Figures(); f.Panics != 0 {
		c.t.Errorf("node %d: %+v", n, f)
	}
}

// kill ends a node without a word to anybody.
func (c *nodes) kill(n int32) {
	c.Net.Isolate(n)
	c.cut(n)
	c.Stop(n)
}

func (c *nodes) kgo(o ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	var seeds []string
	for n, addr := range c.addrs {
		if c.Up(n) {
			seeds = append(seeds, addr)
		}
	}
	cl := newKafkaClient(c.t, append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(100 * time.Millisecond)}, o...)...)
	c.t.Cleanup(cl.Close)
	return cl
}

func (c *nodes) admin() *kadm.Client { return kadm.NewClient(c.kgo()) }

// topic makes a topic and waits until all nodes know its leaders.
func (c *nodes) topic(name string, partitions int32, factor int16) {
	c.t.Helper()
	if _, err := c.admin().CreateTopic(c.within(), partitions, factor, nil, name); err != nil {
		c.t.Fatal(err)
	}
	for n, is := range c.Nodes {
		if c.Up(n) {
			if err := is.Progress.AwaitTopics(c.within(), name); err != nil {
				c.t.Fatalf("node %d: %v", n, err)
			}
		}
	}
}

// leader is the node that leads a partition.
func (c *nodes) leader(topic string, partition int32) int32 {
	c.t.Helper()
	for ctx := c.within(); ; pause(ctx) {
		topics, err := c.admin().ListTopics(ctx, topic)
		if err == nil && topics[topic].Partitions[partition].Leader > 0 && topics[topic].Err == nil {
			return topics[topic].Partitions[partition].Leader
		}
		if ctx.Err() != nil {
			c.t.Fatalf("%s-%d has no leader: %v", topic, partition, err)
		}
	}
}

// pause is between two looks at something that has no way to tell.
func pause(ctx context.Context) {
	backoff.Sleep(ctx, 10*time.Millisecond)
}

func (c *nodes) eventually(what string, is func() bool) {
	c.t.Helper()
	for ctx := c.within(); !is(); pause(ctx) {
		if ctx.Err() != nil {
			c.t.Fatalf("%s: not so", what)
		}
	}
}

// poll waits for a record.
func (c *nodes) poll(cl *kgo.Client) {
	c.t.Helper()
	for ctx := c.within(); ; {
		if n := cl.PollFetches(ctx).NumRecords(); n > 0 {
			return
		}
		if ctx.Err() != nil {
			c.t.Fatal("no record came")
		}
	}
}

// at is a connection to one node.
func (c *nodes) at(n int32) *asker {
	return (&whole{c.servers[n], c.t, c.addrs[n]}).client()
}

// Acknowledged records are there once each, whichever node is lost meanwhile.
func TestProducersAndConsumersGoOnWhenALeadersNodeIsGone(t *testing.T) {
	tier.Long(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 4, 3)
	producer := c.kgo(kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.ProducerLinger(0))
	consumer := c.kgo(kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	const total = 400
	var wait sync.WaitGroup
	wait.Go(func() {
		for i := range total {
			if err := producer.ProduceSync(c.within(), kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
				t.Errorf("record %d: %v", i, err)
				return
			}
			if i == total/4 {
				c.kill(c.leader("orders", 1))
			}
		}
	})
	seen := map[string]int{}
	for ctx := c.within(); len(seen) < total && ctx.Err() == nil && !t.Failed(); {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++ })
	}
	wait.Wait()
	for i := range total {
		if n := seen[strconv.Itoa(i)]; n != 1 {
			t.Errorf("record %d came %d times", i, n)
		}
	}
}

func (c *nodes) coordinator(kind int8, id string) (node int32) {
	c.t.Helper()
	c.eventually("a coordinator of "+id, func() bool {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.CoordinatorType, req.CoordinatorKeys = kind, []string{id}
		resp, err := req.RequestWith(c.within(), c.kgo())
		if err != nil || resp.Coordinators[0].ErrorCode != 0 {
			return false
		}
		node = resp.Coordinators[0].NodeID
		return true
	})
	return node
}

func TestAGroupSurvivesTheLossOfItsCoordinator(t *testing.T) {
	tier.Long(t)
	for _, newer := range []bool{false, true} {
		t.Run(fmt.Sprintf("newer protocol %v", newer), func(t *testing.T) {
			c := startNodes(t, "", "", "")
			c.topic("orders", 4, 3)
			producer := c.kgo(kgo.DefaultProduceTopic("orders"))
			send := func(from, to int) {
				for i := from; i < to; i++ {
					if err := producer.ProduceSync(c.within(), kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
						t.Fatal(err)
					}
				}
			}
			ctx := c.within()
			if newer {
				ctx = context.WithValue(ctx, "opt_in_kafka_next_gen_balancer_beta", true) //nolint // how the client wants it
			}
			join := func() *kgo.Client {
				return c.kgo(kgo.WithContext(ctx), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
					kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.SessionTimeout(10*time.Second), kgo.HeartbeatInterval(200*time.Millisecond))
			}
			send(0, 20)
			first := join()
			got := consume(t, first, 20)
			c.kill(c.coordinator(groupCoordinator, "g"))
			send(20, 40)
			got = append(got, consume(t, first, 20)...)
			if slices.Sort(got); len(slices.Compact(got)) != 40 {
				t.Errorf("%d records, of which some came twice: %v", len(got), got)
			}
			first.Close()
			send(40, 50)
			if rest := consume(t, join(), 10); len(rest) != 10 {
				t.Errorf("after it has committed, another member has %v", rest)
			}
		})
	}
}

func TestATransactionSurvivesTheLossOfItsCoordinator(t *testing.T) {
	tier.Long(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 6, 3)
	client := c.kgo(kgo.TransactionalID("tx"), kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	var committed []string
	// again does a transaction until it is committed.
	again := func(name string, during func()) {
		for ctx := c.within(); ; {
			if err := client.BeginTransaction(); err != nil {
				t.Fatal(err)
			}
			var records []*kgo.Record
			for i := range 12 {
				records = append(records, kgo.StringRecord(fmt.Sprintf("%s %d", name, i)))
			}
			err := client.ProduceSync(ctx, records...).FirstErr()
			if during != nil {
				during()
				during = nil
			}
			end := client.EndTransaction(ctx, kgo.TransactionEndTry(err == nil))
			if err == nil && end == nil {
				for _, r := range records {
					committed = append(committed, string(r.Value))
				}
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("%s: produce: %v, end: %v", name, err, end)
			}
		}
	}
	again("first", nil)
	again("second", func() { c.kill(c.coordinator(txnCoordinator, "tx")) })
	again("third", nil)
	consumer := c.kgo(kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var got []string
	for ctx := c.within(); len(got) < len(committed) && ctx.Err() == nil; {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	slices.Sort(got)
	slices.Sort(committed)
	if !slices.Equal(got, committed) {
		t.Errorf("committed were\n%q, readers of committed records have\n%q", committed, got)
	}
}

// fetches counts what clients fetch from each node.
type fetches struct{ from [8]atomic.Int64 }

func (f *fetches) OnBrokerRead(m kgo.BrokerMetadata, key int16, bytes int, _, _ time.Duration, err error) {
	if err == nil && key == 1 && m.NodeID > 0 && m.NodeID < 8 && bytes > 1000 {
		f.from[m.NodeID].Add(1)
	}
}

func TestReadersAreServedByTheReplicaInTheirRack(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "a", "b", "c")
	c.topic("orders", 1, 3)
	leader := c.leader("orders", 0)
	near := leader%3 + 1
	c.eventually("all replicas are in sync", func() bool {
		topics, err := c.admin().ListTopics(c.within(), "orders")
		return err == nil && len(topics["orders"].Partitions[0].ISR) == 3
	})
	producer := c.kgo(kgo.DefaultProduceTopic("orders"))
	large := make([]byte, 2000)
	rand.NewChaCha8([32]byte{}).Read(large) // nothing makes it smaller
	var from fetches
	consumer := c.kgo(kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.Rack(string('a'+rune(near-1))), kgo.WithHooks(&from))
	for range 5 {
		if err := producer.ProduceSync(c.within(), kgo.SliceRecord(large)).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.poll(consumer)
	}
	if from.from[leader].Load() != 0 || from.from[near].Load() == 0 {
		t.Errorf("node %d leads, the reader is in the rack of %d: %d fetches with records from there, %d from the leader",
			leader, near, from.from[near].Load(), from.from[leader].Load())
	}
}

// Java's consumer asks the leader again if it is sent to a broker that Metadata does not list as a replica.
func TestAReaderInTheRackOfAThirdVoterIsServedByTheLeader(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "a", "b", "c")
	c.topic("orders", 1, 2)
	if err := c.kgo(kgo.DefaultProduceTopic("orders")).ProduceSync(c.within(), kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	var listed kadm.PartitionDetail
	c.eventually("a listed replica leads, and the third voter is in sync", func() bool {
		topics, err := c.admin().ListTopics(c.within(), "orders")
		listed = topics["orders"].Partitions[0]
		if err != nil || len(listed.Replicas) != 2 || listed.Err != nil {
			return false
		}
		_, _, inSync, _ := c.Nodes[listed.Leader].Leaders.Leadership(partition.ID{Topic: "orders"})
		return len(inSync) == 3
	})
	for near := range c.Nodes {
		req := fetchRequest("orders", [16]byte{}, 0, 0)
		req.Rack = string('a' + near - 1)
		got := on[*kmsg.FetchResponse](c.at(listed.Leader), 12, req).Topics[0].Partitions[0]
		want := int32(-1)
		if near != listed.Leader && slices.Contains(listed.Replicas, near) {
			want = near
		}
		if got.PreferredReadReplica != want || (len(got.RecordBatches) > 0) != (want < 0) {
			t.Errorf("replicas %v, leader %d: a reader beside %d gets %d bytes and is sent to %d, want %d",
				listed.Replicas, listed.Leader, near, len(got.RecordBatches), got.PreferredReadReplica, want)
		}
	}
}

func TestAPartitionMovesUnderItsClients(t *testing.T) {
	tier.Long(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 1, 3)
	producer := c.kgo(kgo.DefaultProduceTopic("orders"))
	consumer := c.kgo(kgo.ConsumeTopics("orders"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	send := func() {
		if err := producer.ProduceSync(c.within(), kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.poll(consumer)
	}
	send()
	c.Add(4, "")
	c.listen(4)
	admin := c.admin()
	gone := c.leader("orders", 0)
	var to []int32
	for n := range c.Nodes {
		if n != gone {
			to = append(to, n)
		}
	}
	slices.Sort(to)
	var q kadm.AlterPartitionAssignmentsReq
	q.Assign("orders", 0, to)
	if r, err := admin.AlterPartitionAssignments(c.within(), q); err != nil || r.Error() != nil {
		t.Fatal(err, r.Error())
	}
	c.eventually("the partition has moved", func() bool {
		send()
		topics, err := admin.ListTopics(c.within(), "orders")
		if err != nil {
			return false
		}
		p := topics["orders"].Partitions[0]
		moving, err := admin.ListPartitionReassignments(c.within(), topics.TopicsSet())
		return err == nil && len(moving["orders"]) == 0 && slices.Equal(p.Replicas, to) && slices.Contains(to, p.Leader) && len(p.ISR) == 3
	})
	send()
	if dirs, err := admin.DescribeBrokerLogDirs(c.within(), gone, topicsSet("orders", 0)); err != nil || len(dirs) != 1 {
		t.Fatal(err)
	} else {
		dirs.Each(func(d kadm.DescribedLogDir) {
			if _, has := d.Topics["orders"]; has {
				t.Errorf("node %d still has it: %+v", gone, d)
			}
		})
	}
}

func TestTheFirstReplicaLeadsWhereItIsElected(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 3, 3)
	admin := c.admin()
	topics, err := admin.ListTopics(c.within(), "orders")
	if err != nil {
		t.Fatal(err)
	}
	for index, p := range topics["orders"].Partitions {
		first := p.Replicas[0]
		c.eventually("the first replica is elected", func() bool {
			r, err := admin.ElectLeaders(c.within(), kadm.ElectPreferredReplica, topicsSet("orders", index))
			if err != nil {
				return false
			}
			is := r["orders"][index].Err
			return (is == nil || errors.Is(is, kerr.ElectionNotNeeded)) && c.leader("orders", index) == first
		})
	}
}

func topicsSet(name string, index int32) kadm.TopicsSet {
	var s kadm.TopicsSet
	s.Add(name, index)
	return s
}

func TestWhoAsksTheWrongNodeIsToldTheRightOne(t *testing.T) {
	tier.Medium(t)
	c := startNodes(t, "a", "b", "c")
	c.topic("orders", 1, 1)
	leader := c.leader("orders", 0)
	wrong := leader%3 + 1
	c.eventually("the other node knows the leader", func() bool {
		topic, _ := c.Nodes[wrong].Catalog.Controller().Image().Topic("orders")
		return topic != nil && c.servers[wrong].cluster.stateOf(c.servers[wrong].cluster.image(), topic, &topic.Partitions[0]).leader == leader
	})
	topic, _ := c.Nodes[1].Catalog.Controller().Image().Topic("orders")
	for version := int16(10); version <= 13; version++ {
		resp := on[*kmsg.ProduceResponse](c.at(wrong), version, produceRequest("orders", topic.ID, 0, batchOf("x")))
		p := resp.Topics[0].Partitions[0]
		wantCode(t, "produce", p.ErrorCode, kerr.NotLeaderForPartition)
		if p.CurrentLeader.LeaderID != leader || len(resp.Brokers) != 1 || resp.Brokers[0].NodeID != leader ||
			net.JoinHostPort(resp.Brokers[0].Host, strconv.Itoa(int(resp.Brokers[0].Port))) != c.addrs[leader] || *resp.Brokers[0].Rack != c.rack(leader) {
			t.Errorf("produce v%d: leader %+v, brokers %+v, want %d at %s", version, p.CurrentLeader, resp.Brokers, leader, c.addrs[leader])
		}
	}
	for version := int16(4); version <= 18; version++ {
		resp := on[*kmsg.FetchResponse](c.at(wrong), version, fetchRequest("orders", topic.ID, 0, 0))
		p := resp.Topics[0].Partitions[0]
		wantCode(t, "fetch", p.ErrorCode, kerr.NotLeaderForPartition)
		if version >= 12 && p.CurrentLeader.LeaderID != leader {
			t.Errorf("fetch v%d: leader %+v, want %d", version, p.CurrentLeader, leader)
		}
		if version >= 16 && (len(resp.Brokers) != 1 || resp.Brokers[0].NodeID != leader) {
			t.Errorf("fetch v%d: brokers %+v, want %d", version, resp.Brokers, leader)
		}
	}
	p := listOffsets(&whole{c.servers[wrong], t, c.addrs[wrong]}, 4, "orders", 0, -1)
	wantCode(t, "list offsets", p.ErrorCode, kerr.NotLeaderForPartition)
}

func (c *nodes) rack(n int32) string { return string('a' + rune(n-1)) }

// A consumer of before version 11 knows nothing of replicas that follow.
func TestReplicasThatFollowAreReadByWhoeverKnowsOfThem(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 1, 3)
	producer := c.kgo(kgo.DefaultProduceTopic("orders"))
	if err := producer.ProduceSync(c.within(), kgo.StringRecord("x")).FirstErr(); err != nil {
		t.Fatal(err)
	}
	follows := c.leader("orders", 0)%3 + 1
	topic, _ := c.Nodes[1].Catalog.Controller().Image().Topic("orders")
	wantCode(t, "fetch v10", on[*kmsg.FetchResponse](c.at(follows), 10, fetchRequest("orders", topic.ID, 0, 0)).Topics[0].Partitions[0].ErrorCode, kerr.NotLeaderForPartition)
	c.eventually("the replica has the record", func() bool {
		p := on[*kmsg.FetchResponse](c.at(follows), 13, fetchRequest("orders", topic.ID, 0, 0)).Topics[0].Partitions[0]
		return p.ErrorCode == 0 && p.HighWatermark == 1 && len(p.RecordBatches) > 0
	})
	wantCode(t, "fetch ahead", on[*kmsg.FetchResponse](c.at(follows), 13, fetchRequest("orders", topic.ID, 0, 7)).Topics[0].Partitions[0].ErrorCode, kerr.OffsetNotAvailable)
}

// What a member has accepted is not handed out again by the next leader; what it
// only had is.
func TestAShareGroupSurvivesTheLossOfALeader(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 1, 3)
	topic, _ := c.Nodes[1].Catalog.Controller().Image().Topic("orders")
	coordinator := c.coordinator(groupCoordinator, "g")
	leader := c.leader("orders", 0)
	if leader == coordinator { // so that one asks the other
		to := leader%3 + 1
		c.eventually("another node leads", func() bool {
			_ = c.Nodes[1].Balancer.Elect(c.within(), partition.ID{Topic: "orders"}, to)
			return c.leader("orders", 0) == to
		})
		leader = to
	}
	whole := &whole{c.servers[coordinator], t, c.addrs[coordinator]}
	whole.shareFromStart("g")
	c.eventually("the leader knows where the group begins", func() bool {
		_, set := c.servers[leader].cluster.image().GroupConfig("g", "share.auto.offset.reset")
		return set
	})
	producer := c.kgo(kgo.DefaultProduceTopic("orders"))
	for i := range 3 {
		if err := producer.ProduceSync(c.within(), kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	c.eventually("the member has joined", func() bool {
		req := kmsg.NewPtrShareGroupHeartbeatRequest()
		req.GroupID, req.MemberID, req.SubscribedTopicNames = "g", "m", []string{"orders"}
		return on[*kmsg.ShareGroupHeartbeatResponse](c.at(c.coordinator(groupCoordinator, "g")), 1, req).ErrorCode == 0
	})
	member := c.at(leader)
	got, epoch := untilShared(member, topic.ID, "m")
	if got.AcquiredRecords[0].FirstOffset != 0 {
		t.Fatalf("acquired %+v", got.AcquiredRecords)
	}
	if p := shareFetch(member, topic.ID, "m", epoch, 1); p.AcknowledgeErrorCode != 0 { // 0 and 1
		t.Fatalf("accept: %v", kerr.ErrorForCode(p.AcknowledgeErrorCode))
	}
	c.kill(leader)
	c.eventually("the rest comes from another node", func() bool {
		next := c.leader("orders", 0)
		if next == leader {
			return false
		}
		p := shareFetch(c.at(next), topic.ID, "m", 0)
		if p.ErrorCode != 0 || len(p.AcquiredRecords) == 0 {
			return false
		}
		if a := p.AcquiredRecords[0]; a.FirstOffset != 2 || a.LastOffset != 2 {
			t.Errorf("acquired %+v, want what was not accepted: 2", p.AcquiredRecords)
		}
		return true
	})
}

// Records that are read, changed and written on in transactions are there once,
// while messages between nodes are repeated and late, and a node is lost.
func TestWhatIsReadAndWrittenInTransactionsIsThereOnce(t *testing.T) {
	tier.Long(t)
	late := 0.02 // what is overtaken on its way to an actor is lost
	if os.Getenv("SLUICE_FULL") == "1" {
		late = 0.2
	}
	c := startNodes(t, "", "", "")
	c.topic("in", 2, 3)
	c.topic("out", 4, 3)
	const total = 120
	producer := c.kgo(kgo.DefaultProduceTopic("in"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	for i := range total {
		if err := producer.ProduceSync(c.within(), kgo.StringRecord(strconv.Itoa(i))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	c.Net.Fail(transport.Faults{Again: 0.1, Late: late, Delay: 20 * time.Millisecond, Seed: 2})
	var seeds []string
	for _, addr := range c.addrs {
		seeds = append(seeds, addr)
	}
	ctx, stop := context.WithCancel(c.within())
	defer stop()
	moved, killed := 0, false
	// move moves records until a transaction cannot be ended: what became of it is
	// not known then, and an application begins anew.
	move := func() {
		session, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(seeds...), kgo.MetadataMinAge(100*time.Millisecond), kgo.TransactionalID("mover"),
			kgo.ConsumerGroup("movers"), kgo.ConsumeTopics("in"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
			kgo.DefaultProduceTopic("out"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.SessionTimeout(10*time.Second))
		if err != nil {
			t.Error(err)
			stop()
			return
		}
		defer session.Close()
		for {
			records := session.PollRecords(ctx, 10).Records()
			if ctx.Err() != nil || session.Begin() != nil {
				return
			}
			var failed atomic.Bool
			for _, r := range records {
				session.Produce(ctx, kgo.StringRecord(string(r.Value)), func(_ *kgo.Record, err error) {
					if err != nil {
						failed.Store(true)
					}
				})
			}
			_ = session.Client().Flush(ctx)
			if moved > total/3 && !killed {
				killed = true
				c.kill(c.coordinator(txnCoordinator, "mover"))
			}
			committed, err := session.End(ctx, kgo.TransactionEndTry(!failed.Load()))
			if err != nil {
				t.Logf("begins anew after %d records: %v", moved, err)
				return
			}
			if committed {
				moved += len(records)
			}
		}
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			move()
		}
	}()
	consumer := c.kgo(kgo.ConsumeTopics("out"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	seen := map[string]int{}
	for len(seen) < total && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { seen[string(r.Value)]++ })
	}
	stop()
	<-ended
	c.Net.Heal()
	if !killed {
		t.Error("no coordinator was killed")
	}
	for i := range total {
		if n := seen[strconv.Itoa(i)]; n != 1 {
			t.Errorf("record %d is there %d times", i, n)
		}
	}
}

// Who wants all replicas in sync is refused before anything is written; who does
// not ask for it goes on.
func TestAcksAllWantsMinInsyncReplicas(t *testing.T) {
	tier.Slow(t)
	c := startNodes(t, "", "", "")
	three := "3"
	if _, err := c.admin().CreateTopic(c.within(), 1, 3, map[string]*string{"min.insync.replicas": &three}, "orders"); err != nil {
		t.Fatal(err)
	}
	write := func(acks kgo.Acks) error {
		p := c.kgo(kgo.DefaultProduceTopic("orders"), kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(), kgo.RecordRetries(0))
		defer p.Close()
		return p.ProduceSync(c.within(), kgo.StringRecord("x")).FirstErr()
	}
	c.eventually("all three are in sync", func() bool { return write(kgo.AllISRAcks()) == nil })
	lead := c.leader("orders", 0)
	c.kill(lead%3 + 1)
	c.eventually("one is gone, and acks=all is refused", func() bool { return errors.Is(write(kgo.AllISRAcks()), kerr.NotEnoughReplicas) })
	if err := write(kgo.LeaderAck()); err != nil {
		t.Errorf("acks=1: %v", err)
	}
}
