package broker_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/transport"
)

// makeTopic makes a topic of three replicas and waits until all nodes know its
// leaders.
func makeTopic(t *testing.T, c *brokertest.Cluster, name string, partitions int32) {
	t.Helper()
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: name, Partitions: partitions, Factor: 3})
	for n, is := range c.Nodes {
		if err := is.Progress.AwaitTopics(within(t), name); err != nil {
			t.Fatalf("node %d: %v", n, err)
		}
	}
}

// eventually waits until is says so.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	look := time.NewTicker(10 * time.Millisecond)
	defer look.Stop()
	for ctx := within(t); !is(); {
		select {
		case <-look.C:
		case <-ctx.Done():
			t.Fatalf("%s: not so", what)
		}
	}
}

func batchOf(t *testing.T, text string) record.Batch {
	b := record.Builder{At: time.Now().UnixMilli()}
	b.Add(nil, []byte(text))
	return b.Batch()
}

// appendTo appends to a target until that works: its leader may be on the move.
func appendTo(t *testing.T, n *brokertest.Node, id partition.ID, text string) {
	t.Helper()
	eventually(t, "append to "+id.String(), func() bool {
		to, err := n.Appender.Target(id)
		return err == nil && appended(to, batchOf(t, text)).Err == nil
	})
}

func appended(to producer.Target, b record.Batch) partition.Appended {
	done := make(chan partition.Appended, 1)
	to.Append(partition.Append{Batch: b, Origin: partition.Sink, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(a partition.Appended) { done <- a }})
	return <-done
}

func TestABatchTooLargeToForwardIsRefusedOnEveryNode(t *testing.T) {
	tier.Medium(t)
	c := brokertest.StartCluster(t, "a", "b", "c")
	id := partition.ID{Topic: "orders"}
	makeTopic(t, c, id.Topic, 1)
	large := batchOf(t, strings.Repeat("x", 32<<20))
	for number, n := range c.Nodes {
		appendTo(t, n, id, "small")
		var err error
		eventually(t, "a leader is reached", func() bool {
			var to producer.Target
			if to, err = n.Appender.Target(id); err == nil {
				err = appended(to, large).Err
			}
			return !errors.Is(err, partition.ErrNotLeader)
		})
		if !errors.Is(err, partition.ErrTooLarge) {
			t.Errorf("through node %d: %v, want %v", number, err, partition.ErrTooLarge)
		}
	}
}

func TestEveryNodeKnowsWhoLeadsAndReachesHim(t *testing.T) {
	c := brokertest.StartCluster(t, "a", "b", "c")
	makeTopic(t, c, "orders", 6)
	leaders := map[int32]bool{}
	for i := range int32(6) {
		id := partition.ID{Topic: "orders", Index: i}
		node, epoch, _ := c.Nodes[1].Leaders.Leader(id)
		leaders[node] = true
		for _, is := range c.Nodes {
			eventually(t, "all agree on the leader", func() bool {
				at, e, ok := is.Leaders.Leader(id)
				node, epoch, _ = c.Nodes[1].Leaders.Leader(id)
				return ok && at == node && e == epoch
			})
			appendTo(t, is, id, "x")
		}
		for _, is := range c.Nodes {
			ref, err := is.Catalog.Partition(id)
			if err != nil {
				t.Fatal(err)
			}
			eventually(t, "every replica has all", func() bool { return ref.HighWatermark() == 3 })
		}
	}
	if len(leaders) == 0 {
		t.Error("nobody leads")
	}
}

func TestAnotherNodeLeadsWhenOneIsGone(t *testing.T) {
	tier.Medium(t)
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 3)
	id := partition.ID{Topic: "orders"}
	appendTo(t, c.Nodes[1], id, "before")
	gone, epoch, _ := c.Nodes[1].Leaders.Leader(id)
	c.Stop(gone)
	for n, is := range c.Nodes {
		if n == gone {
			continue
		}
		eventually(t, "a new leader", func() bool {
			at, e, ok := is.Leaders.Leader(id)
			return ok && at != gone && e > epoch
		})
		appendTo(t, is, id, "after")
	}
	c.Start(gone)
	back := c.Nodes[gone]
	if err := back.Registrar.AwaitCluster(within(t)); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the node catches up", func() bool {
		ref, err := back.Catalog.Partition(id)
		return err == nil && ref.HighWatermark() == 3
	})
}

// A node that is stopped may take a while, and others would have it lead again.
func TestANodeThatHandsOverGetsNothingNewAlsoWhereItLeadsNothing(t *testing.T) {
	tier.Medium(t)
	c := brokertest.StartCluster(t, "", "", "")
	control := c.Nodes[1].Leaders.ControllerNode()
	leaving := c.Nodes[control%3+1]
	if left, err := leaving.Handover.HandOver(within(t)); left > 0 || err != nil {
		t.Fatalf("it leads %d partitions, %v", left, err)
	}
	if is, _ := leaving.Catalog.Controller().Image().Broker(leaving.Catalog.Node()); is.State != controller.Draining {
		t.Errorf("the node is %v, want draining", is.State)
	}
}

func TestAControllerThatIsCutOffDoesNotSayThatATopicExists(t *testing.T) {
	tier.Medium(t)
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	control := c.Nodes[1].Leaders.ControllerNode()
	c.Net.Isolate(control)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	results, err := c.Nodes[control].Catalog.Controller().CreateTopics(ctx, []controller.NewTopic{{Name: "orders", Partitions: 1, Factor: 3}}, false)
	if err == nil {
		t.Errorf("it answers %q, though the others may have deleted the topic", results[0].Err)
	}
}

// A question that got lost is asked again before whoever waits gives up.
func TestAQuestionToAnotherNodeMayGetLost(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	id := partition.ID{Topic: "orders"}
	leader, _, _ := c.Nodes[1].Leaders.Leader(id)
	other := c.Nodes[leader%3+1]
	appendTo(t, other, id, "x")
	c.Net.Lose(transport.Actors)
	if got := other.LagReader.Ends(context.Background(), []partition.ID{id}); got[0] != 1 {
		t.Errorf("the log ends at %d, want 1", got[0])
	}
}

// A node on a new disk has forgotten what it agreed to, and would elect one who
// never heard of it.
func TestANodeOnANewDiskUndoesNothing(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "", "", "")
	c.Stop(3)
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: "orders", Partitions: 1, Factor: 3}) // as 1 and 2 have decided
	c.Stop(1)
	c.Stop(2)
	c.Replace(2)
	c.Start(2)
	c.Start(3)
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	if err := c.Nodes[3].Registrar.AwaitCluster(ctx); err == nil {
		t.Error("two nodes decide of which one lacks the last decision, and the other all")
	}
	c.Start(1)
	for _, is := range c.Nodes {
		if err := is.Registrar.AwaitCluster(within(t)); err != nil {
			t.Fatal(err)
		}
		eventually(t, "all know the topic", func() bool {
			_, ok := is.Catalog.Controller().Image().Topic("orders")
			return ok
		})
		eventually(t, "the metadata is whole everywhere", func() bool { return !is.Metadata().Status().Unclean })
	}
	eventually(t, "the topic has all its replicas", func() bool {
		ref, err := c.Nodes[2].Catalog.Partition(partition.ID{Topic: "orders"})
		return err == nil && !ref.Status().Unclean
	})
}

func TestAPartitionMovesToANodeThatJoins(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	id := partition.ID{Topic: "orders"}
	appendTo(t, c.Nodes[1], id, "before")
	four := c.Add(4, "")
	if got := four.Catalog.Controller().Image().Founders; !slices.Equal(got, []int32{1, 2, 3}) {
		t.Errorf("the new node begins with %v, the others have begun with 1, 2 and 3", got)
	}
	results, err := c.Nodes[2].Catalog.Controller().MoveReplicas(within(t), []controller.Placement{{Topic: "orders", Replicas: []int32{4, 1, 2}}})
	if err != nil || results[0].Err != nil {
		t.Fatal(err, results)
	}
	eventually(t, "the move is settled", func() bool {
		topic, ok := four.Catalog.Controller().Image().Topic("orders")
		return ok && topic.Partitions[0].Target == nil && len(topic.Partitions[0].Replicas) == 3 && topic.Partitions[0].Replicas[0] == 4
	})
	eventually(t, "its log is gone where it was", func() bool {
		_, err := c.Nodes[3].Catalog.Partition(id)
		return err != nil
	})
	eventually(t, "the records have moved", func() bool {
		ref, err := four.Catalog.Partition(id)
		return err == nil && ref.HighWatermark() == 1
	})
	if err := c.Nodes[1].Balancer.Elect(within(t), id, 4); err != nil {
		node, _, _ := c.Nodes[1].Leaders.Leader(id)
		if node != 4 {
			t.Fatalf("elect: %v", err)
		}
	}
	eventually(t, "the first replica leads", func() bool {
		node, _, ok := c.Nodes[2].Leaders.Leader(id)
		return ok && node == 4
	})
	appendTo(t, c.Nodes[3], id, "after") // which has no replica of it
}

// The node that began a cluster comes back with another disk, and the same settings: it
// must not begin a second one.
func TestTheFounderOfAClusterThatHasGrownJoinsItWithAnotherDisk(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "")
	c.Add(2, "")
	c.Add(3, "")
	decide := func() bool {
		for _, is := range c.Nodes {
			if s := is.Metadata().Status(); len(s.Voters) != 3 || s.Joint() || s.Unclean {
				return false
			}
		}
		return true
	}
	eventually(t, "all three decide about the metadata", decide)
	want := c.Nodes[2].Catalog.Controller().Image().ClusterID
	c.Stop(1)
	c.Replace(1)
	c.Start(1)
	eventually(t, "all three decide about the metadata again", decide)
	eventually(t, "the founder is of the cluster that it began", func() bool { return c.Nodes[1].Catalog.Controller().Image().ClusterID == want })
}

// The node that began a cluster comes back with its directory as it was when it was
// alone: by that it has all there is.
func TestTheFounderOfAClusterThatHasGrownUndoesNothingWithAnOldCopy(t *testing.T) {
	tier.Long(t)
	for _, alone := range []bool{false, true} {
		t.Run(fmt.Sprint("alone at first: ", alone), func(t *testing.T) {
			const parts = 8
			c := brokertest.StartCluster(t, "")
			announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: "orders", Partitions: parts, Factor: 1})
			write := func(n int32, text string) {
				for i := range int32(parts) {
					appendTo(t, c.Nodes[n], partition.ID{Topic: "orders", Index: i}, text)
				}
			}
			write(1, "first")
			c.Stop(1)
			old := c.Copy(1)
			c.Start(1)
			c.Add(2, "")
			c.Add(3, "")
			if _, err := c.Nodes[2].Catalog.Controller().ScaleReplicas(within(t), []controller.ReplicaCount{{Name: "orders", Factor: 3}}); err != nil {
				t.Fatal(err)
			}
			all := func(have string) func() bool {
				return func() bool {
					for _, is := range c.Nodes {
						if s := is.Metadata().Status(); len(s.Voters) != 3 || s.Joint() || s.Unclean {
							return false
						}
						for i := range int32(parts) {
							r, err := is.Catalog.Partition(partition.ID{Topic: "orders", Index: i})
							if err != nil || len(r.Status().Voters) != 3 || r.Status().Joint() || texts(r) != have {
								return false
							}
						}
					}
					return true
				}
			}
			eventually(t, "there are three replicas", all("first"))
			write(1, "second")
			c.Stop(1)
			write(2, "third")
			c.Restore(1, old)
			if alone {
				c.Stop(2)
				c.Stop(3)
			}
			c.Start(1)
			if alone {
				write(1, "alone")
				c.Start(2)
				c.Start(3)
			}
			eventually(t, "all have what the others had", all("first second third"))
			write(2, "fourth")
			eventually(t, "all have what comes then", all("first second third fourth"))
		})
	}
}

// founded is a cluster of one node, with a partition that has a record.
func founded(t *testing.T) (*brokertest.Cluster, partition.ID) {
	t.Helper()
	c, id := brokertest.StartCluster(t, ""), partition.ID{Topic: "orders"}
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: id.Topic, Partitions: 1, Factor: 1})
	appendTo(t, c.Nodes[1], id, "first")
	return c, id
}

// Of two nodes the second one only follows the metadata: nobody can tell the founder
// what they have become since its copy.
func TestTheFounderOfTwoNodesUndoesNothingWithAnOldCopy(t *testing.T) {
	tier.Long(t)
	for _, both := range []bool{false, true} {
		t.Run(fmt.Sprint("both have a replica: ", both), func(t *testing.T) {
			c, id := founded(t)
			c.Add(2, "")
			eventually(t, "the second node follows the metadata", func() bool { return len(c.Nodes[1].Metadata().Status().Learners) == 1 })
			c.Stop(1)
			old := c.Copy(1)
			c.Start(1)
			if both {
				if _, err := c.Nodes[2].Catalog.Controller().ScaleReplicas(within(t), []controller.ReplicaCount{{Name: "orders", Factor: 2}}); err != nil {
					t.Fatal(err)
				}
				eventually(t, "there are two replicas", func() bool {
					r, err := c.Nodes[2].Catalog.Partition(id)
					return err == nil && len(r.Status().Voters) == 2 && !r.Status().Joint()
				})
			}
			appendTo(t, c.Nodes[1], id, "second")
			c.Stop(1)
			c.Restore(1, old)
			c.ReadFirst = true // metadata that is known to be old is not read, and then no partition starts
			c.Start(1)
			eventually(t, "the copy is found out", func() bool { return c.Nodes[1].Metadata().Status().Unclean })
			want := "first second again"
			if both {
				appendTo(t, c.Nodes[1], id, "again")
			} else {
				want = "first" // nobody can say which offsets are unused
				eventually(t, "the only replica refuses records", func() bool {
					to, err := c.Nodes[1].Appender.Target(id)
					return err == nil && errors.Is(appended(to, batchOf(t, "again")).Err, partition.ErrTooFew)
				})
			}
			eventually(t, "what is left of the records can be read", func() bool {
				r, err := c.Nodes[1].Catalog.Partition(id)
				return err == nil && texts(r) == want
			})
			for n, say := range map[int32]string{1: "its data directory is an old copy", 2: "run sluice health on n1"} {
				eventually(t, fmt.Sprintf("node %d says of the metadata: %s", n, say), func() bool { return strings.Contains(c.Nodes[n].Registrar.Obstacle(), say) })
			}
		})
	}
}

// From when it was alone, its copy has nothing of what the other one follows. Both stop
// rather than go on with it, and the newest directory has all of it go on.
func TestTheFounderOfTwoNodesDoesNotGoOnWithACopyFromWhenItWasAlone(t *testing.T) {
	tier.Long(t)
	c, id := founded(t)
	c.Stop(1)
	old := c.Copy(1)
	c.Start(1)
	c.Add(2, "")
	if _, err := c.Nodes[2].Catalog.Controller().ScaleReplicas(within(t), []controller.ReplicaCount{{Name: "orders", Factor: 2}}); err != nil {
		t.Fatal(err)
	}
	have := func(n int32, want string) func() bool {
		return func() bool {
			r, err := c.Nodes[n].Catalog.Partition(id)
			return err == nil && len(r.Status().Voters) == 2 && !r.Status().Joint() && texts(r) == want
		}
	}
	eventually(t, "there are two replicas", have(2, "first"))
	appendTo(t, c.Nodes[1], id, "second")
	eventually(t, "both have the second record", have(2, "first second"))
	c.Stop(1)
	newest := c.Copy(1)
	c.Restore(1, old)
	c.Start(1)
	eventually(t, "the founder knows that its copy is old", func() bool {
		return c.Nodes[1].Metadata().Status().Unclean && len(c.Nodes[1].Catalog.Controller().Image().Topics()) == 0
	})
	c.Stop(1)
	c.Restore(1, newest)
	c.Start(1)
	appendTo(t, c.Nodes[1], id, "third")
	for n := range c.Nodes {
		eventually(t, fmt.Sprintf("node %d has all records", n), have(n, "first second third"))
	}
}

// The others can lead as soon as most of them are there: nothing is to be given up.
func TestANodeOnAnOldCopySaysWhoHasToBeStarted(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "", "", "")
	c.Stop(1)
	old := c.Copy(1)
	c.Start(1)
	if err := c.Nodes[1].Registrar.AwaitCluster(within(t)); err != nil {
		t.Fatal(err)
	}
	c.Stop(3)
	c.Stop(1)
	c.Restore(1, old)
	c.Start(1)
	said := ""
	eventually(t, "it says what is to be done", func() bool { said = c.Nodes[1].Registrar.Obstacle(); return said != "" })
	want := "start n3"
	if _, named := c.Nodes[1].Catalog.Controller().Image().Broker(3); !named { // the copy is from before n3 registered
		want = "start node 3"
	}
	if !strings.HasSuffix(said, want) || strings.Contains(said, "recover") {
		t.Errorf("it says %q, want %q", said, want)
	}
	c.Start(3)
	eventually(t, "nothing is in the way any more", func() bool { return c.Nodes[1].Leaders.ControllerNode() > 0 && c.Nodes[1].Registrar.Obstacle() == "" })
}

// What is on such a node alone goes on, and offsets that were given out since are not
// used again.
func TestAPartitionThatIsOnANodeWithAnOldCopyAloneGoesOn(t *testing.T) {
	tier.Slow(t)
	c := brokertest.StartCluster(t, "", "", "")
	id := partition.ID{Topic: "orders"}
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: "orders", Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {1}}})
	appendTo(t, c.Nodes[1], id, "first")
	c.Stop(1)
	old := c.Copy(1)
	c.Start(1)
	for range 5 {
		appendTo(t, c.Nodes[1], id, "lost with the disk")
	}
	c.Stop(1)
	c.Restore(1, old)
	c.Start(1)
	var a partition.Appended
	eventually(t, "it takes records", func() bool {
		to, err := c.Nodes[1].Appender.Target(id)
		if err == nil {
			a = appended(to, batchOf(t, "again"))
		}
		return err == nil && a.Err == nil
	})
	if a.Base < 6 {
		t.Errorf("offset %d is given out a second time", a.Base)
	}
}

// texts are the records of a replica, as far as it shows them. One that was appended
// again, as nobody could say what had become of it, is there once.
func texts(r partition.Ref) string {
	all, err := recordsOf(r)
	if err != nil {
		return err.Error()
	}
	return strings.Join(slices.Compact(all), " ")
}

// recordsOf are the texts of all records of a replica, as far as it shows them.
func recordsOf(r partition.Ref) (all []string, err error) {
	data, err := r.Read(r.LogStart(), r.HighWatermark(), 1<<20, nil)
	if err != nil {
		return nil, err
	}
	for len(data) > 0 {
		var b record.Batch
		if b, data, err = record.Split(data); err != nil {
			return nil, err
		}
		payload, _, err := b.Payload(record.DefaultLimits)
		if err != nil {
			return nil, err
		}
		it := record.Iterate(payload, b.Count())
		for it.Next() {
			all = append(all, string(it.Value()))
		}
	}
	return all, nil
}

// Nodes that came later decide about the metadata like the first one: when all
// have stopped, two of them are enough, and ask nobody whether they belong to it.
func TestNodesThatJoinedStartWithoutTheFirst(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "")
	c.Add(2, "")
	c.Add(3, "")
	// As long as a node does not know that the change is over it needs the first.
	eventually(t, "all three decide about the metadata, and know it", func() bool {
		for _, is := range c.Nodes {
			if s := is.Metadata().Status(); len(s.Voters) != 3 || s.Joint() {
				return false
			}
		}
		return true
	})
	for n := range c.Nodes {
		c.Stop(n)
	}
	for _, n := range []int32{2, 3} {
		c.Start(n)
	}
	for _, n := range []int32{2, 3} {
		if err := c.Nodes[n].Registrar.AwaitCluster(within(t)); err != nil {
			t.Fatalf("node %d: %v", n, err)
		}
		if got := c.Nodes[n].Catalog.Controller().Image().Founders; !slices.Equal(got, []int32{1}) {
			t.Errorf("node %d begins with %v, the cluster began with 1", n, got)
		}
	}
}

// A node that starts before the others may not know the last topics yet.
func TestANodeThatStartsAloneKeepsTheLogsOfTopicsItHasYetToHearOf(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "", "", "")
	here := func(name string) {
		announce(t, c.Nodes[2].Broker, controller.NewTopic{Name: name, Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {1}}})
	}
	here("early")
	eventually(t, "node 1 knows the first topic", func() bool {
		_, err := c.Nodes[1].Catalog.Partition(partition.ID{Topic: "early"})
		return err == nil
	})
	c.Stop(1) // which keeps how far it has read
	c.Start(1)
	if err := c.Nodes[1].Registrar.AwaitCluster(within(t)); err != nil {
		t.Fatal(err)
	}
	here("late")
	late := partition.ID{Topic: "late"}
	appendTo(t, c.Nodes[1], late, "x")
	for _, n := range []int32{1, 2, 3} { // an election would tell node 1 more
		c.Kill(n)
	}
	c.Start(1)
	eventually(t, "what is on the node alone runs", func() bool {
		_, err := c.Nodes[1].Catalog.Partition(partition.ID{Topic: "early"})
		return err == nil
	})
	if _, known := c.Nodes[1].Catalog.Controller().Image().Topic("late"); known {
		t.Fatal("the node knows the last topic already, so this shows nothing")
	}
	c.Start(2)
	c.Start(3)
	eventually(t, "the last topic runs", func() bool {
		ref, err := c.Nodes[1].Catalog.Partition(late)
		return err == nil && ref.Leading()
	})
	if ref, err := c.Nodes[1].Catalog.Partition(late); err != nil || ref.HighWatermark() != 1 {
		t.Errorf("its log ends at %d, %v; want the record that was acknowledged", ref.HighWatermark(), err)
	}
}

// The epochs of what only this node has begin anew with an empty directory.
func TestAPartitionOfANodeOnANewDiskIsReachedThroughTheOthers(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "", "", "")
	announce(t, c.Nodes[1].Broker, controller.NewTopic{Name: "orders", Partitions: -1, Factor: -1, Replicas: map[int32][]int32{0: {3}}})
	id := partition.ID{Topic: "orders"}
	appendTo(t, c.Nodes[1], id, "before")
	_, first, _ := c.Nodes[1].Leaders.Leader(id)
	c.Stop(3)
	c.Start(3)
	eventually(t, "a later epoch is known", func() bool {
		_, epoch, ok := c.Nodes[1].Leaders.Leader(id)
		return ok && epoch > first
	})
	c.Stop(3)
	eventually(t, "the node is fenced", func() bool {
		b, _ := c.Nodes[1].Catalog.Controller().Image().Broker(3)
		return b.State == controller.Fenced
	})
	c.Replace(3)
	c.Start(3)
	appendTo(t, c.Nodes[1], id, "after")
}

// Who hears that a node is no part of the cluster any more stops it.
func TestTheMetadataGoOnWithoutTheLeaderThatWasRemoved(t *testing.T) {
	tier.Long(t)
	for _, nodes := range []int32{2, 4} {
		t.Run(fmt.Sprint("of ", nodes), func(t *testing.T) {
			c := brokertest.StartCluster(t, make([]string, nodes-1)...)
			c.Add(nodes, "")
			gone := c.Nodes[nodes].Leaders.ControllerNode()
			other := c.Nodes[gone%nodes+1]
			if err := other.Catalog.Controller().Drain(within(t), controller.Drain{Node: gone, Remove: true}); err != nil {
				t.Fatal(err)
			}
			eventually(t, "the node is removed", func() bool {
				is, _ := other.Catalog.Controller().Image().Broker(gone)
				return is.State == controller.Gone
			})
			c.Stop(gone)
			if nodes == 4 { // two of three voters are left
				c.Stop((gone+1)%nodes + 1)
			}
			made, err := other.Catalog.Controller().CreateTopics(within(t), []controller.NewTopic{{Name: "orders", Partitions: 1, Factor: 1}}, false)
			if err != nil || made[0].Err != nil {
				t.Errorf("a new topic: %v, %v", made, err)
			}
		})
	}
}
