package controller_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/persistence/record"
)

// wires carry messages between the nodes of a test, in the form that they have
// between real ones.
type wires struct {
	mu      sync.Mutex
	systems map[string]*actor.ActorSystem
	cut     map[string]bool // nodes that nothing reaches and that reach nobody
}

func (w *wires) join(node int32, system *actor.ActorSystem) {
	w.mu.Lock()
	defer w.mu.Unlock()
	from := strconv.Itoa(int(node))
	w.systems[from] = system
	system.ProcessRegistry.RegisterAddressResolver(func(*actor.PID) (actor.Process, bool) { return &far{w, from}, true })
}

func (w *wires) set(node int32, cut bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.cut[strconv.Itoa(int(node))] = cut
}

type far struct {
	w    *wires
	from string
}

func (f *far) SendUserMessage(pid *actor.PID, msg any) {
	_, m, sender := actor.UnwrapEnvelope(msg)
	f.w.mu.Lock()
	system, lost := f.w.systems[pid.Address], f.w.cut[pid.Address] || f.w.cut[f.from]
	f.w.mu.Unlock()
	if lost || system == nil {
		return
	}
	text, err := json.Marshal(m)
	if err != nil {
		panic(err)
	}
	copied := reflect.New(reflect.TypeOf(m))
	if err := json.Unmarshal(text, copied.Interface()); err != nil {
		panic(fmt.Sprintf("%T as %s: %v", m, text, err))
	}
	p, _ := system.ProcessRegistry.GetLocal(pid.Id)
	m, to := copied.Elem().Interface(), actor.NewPID(pid.Address, pid.Id) // a PID remembers how one system reaches it
	if sender != nil {
		m = &actor.MessageEnvelope{Message: m, Sender: actor.NewPID(sender.Address, sender.Id)}
	}
	p.SendUserMessage(to, m)
}

func (f *far) SendSystemMessage(*actor.PID, any) {}

func (f *far) Stop(*actor.PID) {}

// cluster is nodes over one log, node 1 leading.
type cluster struct {
	t     *testing.T
	log   *memory
	wires *wires
	views map[int32]*view
	nodes map[int32]node
}

func newCluster(t *testing.T, count int32) *cluster {
	c := newNodes(t, count)
	for n := range count {
		c.register(n + 1)
	}
	return c
}

// newNodes is a cluster whose nodes have not told of themselves.
func newNodes(t *testing.T, count int32) *cluster {
	c := &cluster{t, newMemory(), &wires{systems: map[string]*actor.ActorSystem{}, cut: map[string]bool{}}, map[int32]*view{}, map[int32]node{}}
	t.Cleanup(func() { time.Sleep(2 * time.Second) }) // the throttle of dead letters ends
	c.log.voters = nil
	for n := range count {
		c.log.voters = append(c.log.voters, n+1)
	}
	for n := range count {
		c.add(n + 1)
	}
	return c
}

func (c *cluster) add(n int32) {
	c.views[n] = &view{memory: c.log, node: n}
	founders, _ := c.log.Members()
	c.nodes[n] = startAs(c.t, c.views[n], controller.Env{
		Store: fmt.Sprintf("store-%d", n), Incarnation: 1,
		Settings: controller.Settings{Founders: founders},
	}, c.wires)
}

func (c *cluster) register(n int32) {
	c.t.Helper()
	if _, err := c.nodes[n].RegisterBroker(c.t.Context(), c.broker(n)); err != nil {
		c.t.Fatalf("node %d: %v", n, err)
	}
}

func (c *cluster) broker(n int32) controller.Broker {
	return controller.Broker{Node: n, Name: fmt.Sprintf("n%d", n), Host: "localhost", Port: 9090 + n}
}

// state is that of node n as node by has it.
func (c *cluster) state(by, n int32) controller.State {
	c.t.Helper()
	b, ok := c.nodes[by].Image().Broker(n)
	if !ok {
		c.t.Fatalf("node %d does not know node %d", by, n)
	}
	return b.State
}

// peer has all nodes hear of n, or not any more.
func (c *cluster) peer(n int32, up bool) {
	for _, other := range c.nodes {
		other.Peer(n, up)
	}
}

// changes are the records of a kind in the log.
func (c *cluster) changes(kind string) int {
	c.t.Helper()
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	n := 0
	for _, b := range c.log.batches {
		payload, _, err := record.Batch(b).Payload(record.Limits{Bytes: 1 << 30, Ratio: 1 << 20})
		if err != nil {
			c.t.Fatal(err)
		}
		n += strings.Count(string(payload), `{"`+kind+`":`)
	}
	return n
}

// Whoever is asked, the leader decides; and who was answered sees the change.
func TestEveryNodeChangesTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.log.elect(2)
		for n, name := range map[int32]string{1: "a", 2: "b", 3: "c"} {
			create(t, c.nodes[n], name)
			if _, ok := c.nodes[n].Image().Topic(name); !ok {
				t.Errorf("node %d was told that %s is made, and does not see it", n, name)
			}
		}
		synctest.Wait()
		for n, node := range c.nodes {
			if got := names(node.Image()); got != "a b c" {
				t.Errorf("node %d has %q", n, got)
			}
			if node.Image().Controller != 2 {
				t.Errorf("node %d takes %d for the controller", n, node.Image().Controller)
			}
		}
		_, err := c.nodes[3].CreateTopics(t.Context(), []controller.NewTopic{{Name: "wide", Partitions: 1, Factor: 4}}, false)
		if err != nil {
			t.Fatal(err)
		}
		results, _ := c.nodes[3].CreateTopics(t.Context(), []controller.NewTopic{{Name: "a", Partitions: 1, Factor: 1}}, false)
		if !errors.Is(results[0].Err, kerr.TopicAlreadyExists) {
			t.Errorf("what another node refuses is %v here", results[0].Err)
		}
	})
}

// What one leader has begun and the next one has in its log is made once; who
// asked is answered by the next one.
func TestARequestOutlivesItsLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		asked, end := c.outlive(func() ([]controller.Result, error) {
			return c.nodes[3].CreateTopics(context.Background(), []controller.NewTopic{{Name: "orders", Partitions: 1, Factor: 1}}, false)
		})
		if err := <-asked; err != nil {
			t.Errorf("asked again, the new leader says %v", err)
		}
		if n := c.changes("topic"); n != 1 {
			t.Errorf("the topic was made %d times", n)
		}
		end()
	})
}

// Who was not told that a topic is deleted asks again by its name, which may be
// another topic's by then.
func TestADeletionThatIsAskedForAgainSparesTheNextTopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		create(t, c.nodes[3], "orders")
		asked, end := c.outlive(func() ([]controller.Result, error) {
			return c.nodes[3].DeleteTopics(context.Background(), []controller.TopicRef{{Name: "orders"}})
		})
		synctest.Wait()
		create(t, c.nodes[2], "orders")
		if err := <-asked; err != nil {
			t.Errorf("asked again, the new leader says %v", err)
		}
		if _, there := c.nodes[2].Image().Topic("orders"); !there {
			t.Error("the topic that was made after the deletion is deleted, too")
		}
		end()
	})
}

// outlive has node 1, which leads, die with a request: what it asks for is in the log,
// and node 2 leads then. The answer comes to asked; end lets go of what is held.
func (c *cluster) outlive(request func() ([]controller.Result, error)) (asked chan error, end func()) {
	hold := make(chan struct{})
	c.log.mu.Lock()
	c.log.hold = hold
	c.log.mu.Unlock()
	asked = make(chan error, 1)
	go func() {
		results, err := request()
		if err == nil {
			err = results[0].Err
		}
		asked <- err
	}()
	synctest.Wait()
	c.wires.set(1, true)
	c.log.mu.Lock()
	c.log.hold = nil
	c.log.mu.Unlock()
	c.log.elect(2)
	return asked, func() {
		close(hold)
		synctest.Wait()
	}
}

// A leader that has not heard that it is none any more decides on what it knew,
// and the log takes nothing of it.
func TestAFormerLeaderChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.views[1].mu.Lock()
		c.views[1].believes = 1
		c.views[1].mu.Unlock()
		_, end := c.views[1].Bounds()
		c.log.mu.Lock()
		c.log.behind[1] = end
		c.log.mu.Unlock()
		c.log.elect(2)
		asked := make(chan error, 1)
		go func() {
			results, err := c.nodes[1].CreateTopics(context.Background(), []controller.NewTopic{{Name: "orders", Partitions: 7, Factor: 1}}, false)
			if err == nil {
				err = results[0].Err
			}
			asked <- err
		}()
		time.Sleep(time.Second)
		create(t, c.nodes[2], "orders")
		if _, there := c.nodes[1].Image().Topic("orders"); there {
			t.Error("the former leader shows what it cannot have heard")
		}
		c.views[1].mu.Lock()
		c.views[1].believes = 0
		delete(c.log.behind, 1)
		c.views[1].mu.Unlock()
		c.log.wake()
		if err := <-asked; !errors.Is(err, kerr.TopicAlreadyExists) {
			t.Errorf("what the former leader was asked for: %v", err)
		}
		for n, node := range c.nodes {
			if orders, ok := node.Image().Topic("orders"); !ok || len(orders.Partitions) != 1 {
				t.Errorf("node %d has %+v", n, orders)
			}
		}
		if n := c.changes("topic"); n != 1 {
			t.Errorf("%d topics were made", n)
		}
	})
}

func TestWithoutALeaderARequestEndsWithItsTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.log.elect(0)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		began := time.Now()
		_, err := c.nodes[2].CreateTopics(ctx, []controller.NewTopic{{Name: "a", Partitions: 1, Factor: 1}}, false)
		if !errors.Is(err, controller.ErrNoController) || time.Since(began) != 3*time.Second {
			t.Errorf("after %s: %v", time.Since(began), err)
		}
		if got := c.nodes[2].Image().Controller; got != -1 {
			t.Errorf("the controller is %d", got)
		}
	})
}

func TestANodeIsFencedWhenItsSilenceLasts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		before := c.changes("broker")
		for range 100 { // it flaps
			c.peer(3, false)
			time.Sleep(time.Second)
			c.peer(3, true)
			time.Sleep(2 * time.Second)
		}
		if n := c.changes("broker") - before; n != 0 {
			t.Errorf("a node that comes and goes within a second wrote %d entries", n)
		}
		c.wires.set(3, true)
		c.peer(3, false)
		time.Sleep(5 * time.Second)
		if got := c.state(2, 3); got != controller.Fenced {
			t.Errorf("5 s after it was heard last it is %s", got)
		}
		c.wires.set(3, false)
		c.peer(3, true)
		time.Sleep(5 * time.Second)
		if got := c.state(2, 3); got != controller.Alive {
			t.Errorf("5 s after it came back it is %s", got)
		}
		if n := c.changes("broker") - before; n != 2 {
			t.Errorf("going and coming wrote %d entries", n)
		}
	})
}

// Without news of the transport the missing heartbeats tell.
func TestANodeThatSaysNothingIsFenced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.wires.set(2, true)
		time.Sleep(15 * time.Second)
		if got := c.state(1, 2); got != controller.Fenced {
			t.Errorf("after 15 s of silence it is %s", got)
		}
	})
}

// Two nodes never run the same instance: who loses touch with the leader knows
// that before another one begins.
func TestALeaseIsOverBeforeItsAgentsMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		d, err := c.nodes[2].Deploy(t.Context(), controller.Deployment{Name: "shop", Text: "…", Agents: []controller.Agent{{Name: "a1"}}})
		if err != nil || d.Version != 1 {
			t.Fatal(d, err)
		}
		was := c.nodes[1].Image().Assignments()[0]
		if was.Node == 1 { // which leads: another one shall
			c.log.elect(2)
		}
		time.Sleep(5 * time.Second)
		if !c.nodes[was.Node].Leased() {
			t.Fatalf("node %d runs a1 and has no lease", was.Node)
		}
		other := was.Node%3 + 1
		c.wires.set(was.Node, true)
		c.peer(was.Node, false)
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			is := c.nodes[other].Image().Assignments()[0]
			if is.Node == was.Node {
				continue
			}
			if c.nodes[was.Node].Leased() {
				t.Errorf("node %d begins while node %d holds its lease", is.Node, was.Node)
			}
			if is.Epoch <= was.Epoch || is.Waits != 0 {
				t.Errorf("%+v became %+v", was, is)
			}
			return
		}
		t.Errorf("a minute after its node was lost a1 is still there")
	})
}

// A leader that was paused wakes up and believes that it leads; its agents are
// elsewhere by then.
func TestALeaderThatNobodyConfirmsHasNoLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		time.Sleep(5 * time.Second)
		if !c.nodes[1].Leased() {
			t.Fatal("node 1 leads and has no lease")
		}
		c.log.mu.Lock()
		c.views[1].believes = 1
		c.log.mu.Unlock()
		c.log.elect(2)
		time.Sleep(15 * time.Second)
		if c.nodes[1].Leased() {
			t.Error("15 s after another node was elected it still has a lease")
		}
	})
}

// Who comes back may still read that an agent is its own, which has moved
// meanwhile: it has no lease before it knows better.
func TestALeaseComesBackWithTheMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		if _, err := c.nodes[2].Deploy(t.Context(), controller.Deployment{Name: "shop", Text: "…", Agents: []controller.Agent{{Name: "a1"}}}); err != nil {
			t.Fatal(err)
		}
		was := c.nodes[1].Image().Assignments()[0]
		if was.Node == 1 {
			c.log.elect(2)
		}
		time.Sleep(5 * time.Second)
		c.wires.set(was.Node, true)
		c.peer(was.Node, false)
		_, end := c.views[was.Node].Bounds()
		c.log.mu.Lock()
		c.log.behind[was.Node] = end
		c.log.mu.Unlock()
		other := was.Node%3 + 1
		for range 600 {
			time.Sleep(100 * time.Millisecond)
			if c.nodes[other].Image().Assignments()[0].Node != was.Node {
				break
			}
		}
		c.wires.set(was.Node, false)
		c.peer(was.Node, true)
		for range 100 {
			time.Sleep(100 * time.Millisecond)
			if is := c.nodes[was.Node].Image().Assignments()[0]; is.Node != was.Node {
				t.Fatalf("%+v: it has heard what it should not", is)
			}
			if c.nodes[was.Node].Leased() {
				t.Fatalf("node %d has a lease and believes that a1 is its own, which runs on node %d", was.Node, c.nodes[other].Image().Assignments()[0].Node)
			}
		}
		c.log.mu.Lock()
		delete(c.log.behind, was.Node)
		c.log.mu.Unlock()
		c.log.wake()
		time.Sleep(5 * time.Second)
		if is := c.nodes[was.Node].Image().Assignments()[0]; !c.nodes[was.Node].Leased() || is.Node == was.Node {
			t.Errorf("leased %v with %+v, once it could read on", c.nodes[was.Node].Leased(), is)
		}
	})
}

func TestANewNodeIsToldHowToBegin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4)
		j, err := controller.AskToJoin(t.Context(), c.nodes[4].tree.System(), "controller", func() []int32 { return []int32{3, 1} },
			controller.Broker{Node: 4, Name: "n4", Store: "store-4", Incarnation: 1})
		if err != nil || j.ClusterID != c.nodes[1].Image().ClusterID || fmt.Sprint(j.Founders) != "[1 2 3]" {
			t.Fatalf("%+v, %v", j, err)
		}
		time.Sleep(time.Second)
		if voters, learners := c.log.Members(); fmt.Sprint(voters, learners) != "[1 2 3] [4]" {
			t.Errorf("the metadata has voters %v and learners %v", voters, learners)
		}
		_, err = controller.AskToJoin(t.Context(), c.nodes[4].tree.System(), "controller", func() []int32 { return []int32{1} },
			controller.Broker{Node: 3, Store: "another", Incarnation: 9})
		if !errors.Is(err, kerr.DuplicateBrokerRegistration) {
			t.Errorf("a node with the number of one that runs: %v", err)
		}
	})
}

// The metadata keeps three voters while there are three nodes to be.
func TestALostVoterIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.add(4)
		c.register(4)
		c.wires.set(3, true)
		c.peer(3, false)
		time.Sleep(9 * time.Minute)
		if voters, _ := c.log.Members(); fmt.Sprint(voters) != "[1 2 3]" {
			t.Errorf("before the delay is over the voters are %v", voters)
		}
		time.Sleep(2 * time.Minute)
		if voters, learners := c.log.Members(); fmt.Sprint(voters, learners) != "[1 2 4] [3]" {
			t.Errorf("voters %v, learners %v", voters, learners)
		}
	})
}

func TestANodeThatIsRemovedVotesWhileTheOthersNeedIt(t *testing.T) {
	for _, gone := range []int32{1, 2} { // node 1 leads
		synctest.Test(t, func(t *testing.T) {
			c := newCluster(t, 3)
			c.wires.set(3, true)
			c.peer(3, false)
			time.Sleep(5 * time.Second)
			if err := c.nodes[1].Drain(t.Context(), controller.Drain{Node: gone, Remove: true}); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Minute)
			if voters, _ := c.log.Members(); fmt.Sprint(voters) != "[1 2 3]" || c.state(1, gone) != controller.Draining {
				t.Errorf("one of two that are left is to go: voters %v, node %d is %s", voters, gone, c.state(1, gone))
			}
			c.wires.set(3, false)
			c.peer(3, true)
			time.Sleep(time.Minute)
			if voters, _ := c.log.Members(); slices.Contains(voters, gone) || c.state(1, gone) != controller.Gone {
				t.Errorf("the third is back: voters %v, node %d is %s", voters, gone, c.state(1, gone))
			}
		})
	}
}

// A node that is gone before it could vote is not waited for.
func TestANodeThatDiesWhileItJoinsKeepsNobodyOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 2)
		c.log.mu.Lock()
		c.log.absent = 3
		c.log.mu.Unlock()
		c.add(3)
		c.register(3)
		time.Sleep(time.Second)
		c.wires.set(3, true)
		c.peer(3, false)
		time.Sleep(time.Minute)
		c.add(4)
		c.register(4)
		time.Sleep(time.Minute)
		if voters, learners := c.log.Members(); fmt.Sprint(voters, learners) != "[1 2 4] [3]" {
			t.Errorf("voters %v, learners %v", voters, learners)
		}
	})
}

// Who is late at the beginning hears of a leader only as a member: it must not have
// lost its vote by then.
func TestAFounderThatIsLateKeepsItsVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		c.register(1)
		c.register(3)
		time.Sleep(time.Minute)
		if voters, learners := c.log.Members(); fmt.Sprint(voters, learners) != "[1 2 3] []" {
			t.Errorf("node 2 has yet to come: voters %v, learners %v", voters, learners)
		}
		c.add(4)
		c.register(4)
		time.Sleep(11 * time.Minute)
		if voters, _ := c.log.Members(); fmt.Sprint(voters) != "[1 3 4]" {
			t.Errorf("node 2 never comes: voters %v", voters)
		}
	})
}

// A node that alone began the cluster is joined by two others: then three vote.
func TestTheFirstThreeNodesVote(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		for _, n := range []int32{2, 3, 4} {
			c.add(n)
			c.register(n)
			time.Sleep(time.Second)
		}
		if voters, learners := c.log.Members(); fmt.Sprint(voters, learners) != "[1 2 3] [4]" {
			t.Errorf("voters %v, learners %v", voters, learners)
		}
	})
}

// Nodes with full disks hand the metadata to one that has just come back with an empty directory.
func TestALeaderRegistersItsOwnNewDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newNodes(t, 3)
		old := c.broker(3)
		old.Store = "lost"
		if _, err := c.nodes[2].RegisterBroker(t.Context(), old); err != nil {
			t.Fatal(err)
		}
		c.register(2)
		c.log.elect(3)
		time.Sleep(15 * time.Second)
		c.register(3)
	})
}
