package replica_test

import (
	"testing"
	"testing/synctest"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/sluicehq/sluice/actors/replica"
)

// crowd is an exchange with many members that count what they are delivered.
type crowd struct {
	*replica.Exchange
	got []map[raftpb.MessageType]int
}

func groupNumber(i int) replica.Group { return replica.GroupOf([16]byte{1}, int32(i)) }

func newCrowd(t *testing.T, size int) *crowd {
	c := &crowd{Exchange: replica.NewExchange(1, &wires{}, quiet)}
	t.Cleanup(c.Close)
	for i := range size {
		c.got = append(c.got, map[raftpb.MessageType]int{})
		c.Join(groupNumber(i), func(m *raftpb.Message) { c.got[i][m.GetType()]++ })
	}
	return c
}

func (c *crowd) count(kind raftpb.MessageType) (n int) {
	for _, got := range c.got {
		n += got[kind]
	}
	return n
}

func TestAPeerThatReturnsDoesNotWakeAllGroupsAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size = 2000
		c := newCrowd(t, size)
		c.Up(2)
		for range 10 {
			c.Tick()
		}
		if n := c.count(replica.MsgReachable); n == 0 || n > size/4 {
			t.Fatalf("%d of %d groups were woken, though none has had an answer", n, size)
		}

		net := &wires{}
		peer := replica.NewExchange(2, net, quiet)
		defer peer.Close()
		for i := range size / 2 {
			peer.Send(groupNumber(i), []*raftpb.Message{message(raftpb.MsgHeartbeat, 2, 1)})
		}
		synctest.Wait()
		for _, f := range net.take() {
			c.Receive(2, f.data)
		}
		for i, got := range c.got[:size/2] {
			if got[replica.MsgReachable] != 1 {
				t.Fatalf("group %d has heard from the peer, and was told %d times that it is reachable", i, got[replica.MsgReachable])
			}
		}

		for range 200 {
			c.Tick()
		}
		if n := c.count(replica.MsgReachable); n != size {
			t.Errorf("in the end %d groups were told, want each of %d once, also those without an answer", n, size)
		}

		c.Up(3)
		c.Down(3)
		told := c.count(replica.MsgReachable)
		for range 100 {
			c.Tick()
		}
		if late := c.count(replica.MsgReachable) - told; late > 0 {
			t.Errorf("%d groups were told that a peer is reachable after it went down again", late)
		}
	})
}

// It would wait for that node's answer, and never become quiescent.
func TestAMemberHearsOfNodesThatWereDownBeforeItStarted(t *testing.T) {
	c := newCrowd(t, 0)
	c.Up(2)
	c.Down(3)
	var down []uint64
	c.Join(replica.Group{}, func(m *raftpb.Message) { down = append(down, m.GetFrom()) })
	c.Remind(replica.Group{})
	for _, to := range []uint64{2, 3, 4, 4} {
		c.Send(replica.Group{}, []*raftpb.Message{message(raftpb.MsgHeartbeat, 1, to)})
	}
	if len(down) != 2 || down[0] != 3 || down[1] != 4 {
		t.Errorf("it was told of %v, want 3, which went down, and 4, which was never up", down)
	}
}

func TestOnlyInACrowdFollowersGetFewerTicks(t *testing.T) {
	for size, want := range map[int]int{100: 30, 1000: 10} {
		synctest.Test(t, func(t *testing.T) {
			c := newCrowd(t, size)
			c.Follows(groupNumber(1), true)
			c.Rest(groupNumber(2), true)
			for range 30 {
				c.Tick()
			}
			leader, follower, quiescent := c.got[0][replica.MsgTick], c.got[1][replica.MsgTick], c.got[2][replica.MsgTick]
			if leader != 30 || follower != want || quiescent != 0 {
				t.Errorf("among %d: a leader got %d ticks, a follower %d, a quiescent member %d; want 30, %d and 0", size, leader, follower, quiescent, want)
			}
		})
	}
}

func TestAMemberWithoutAQuorumIsQuiescentUntilAPeerReturns(t *testing.T) {
	w := newWorld(t, 1, 3, false, replica.NoBug)
	startUntilQuiescent(t, w)
	w.hosts[2].stop("kill")
	w.hosts[3].stop("kill")
	w.run(10 * second)
	if m := w.hosts[1].member; !m.Quiet() || m.Leader() != 0 {
		t.Fatalf("alone for 10 s: quiescent %v with leader %d, want quiescent without one", m.Quiet(), m.Leader())
	}
	w.hosts[2].start()
	if !w.until(10*second, func() bool { return w.leader() != nil }) {
		t.Error("no leader after a peer has returned")
	}
}

func TestInACrowdAnIdleGroupIsQuiescentWithinASecond(t *testing.T) {
	w := newWorld(t, 1, 3, false, replica.NoBug)
	w.crowded = true
	startUntilQuiescent(t, w)
	if err := w.leader().propose("a"); err != nil {
		t.Fatal(err)
	}
	if w.run(second); !w.quiet() {
		t.Error("the group is awake a second after its last entry")
	}
}
