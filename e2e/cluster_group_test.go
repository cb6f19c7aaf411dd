package e2e

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// billing is a group whose members say what they hold and what they read.
type billing struct {
	c *cluster

	mu     sync.Mutex
	owners map[int32]string // of partitions, by member
	seen   map[[2]int64]bool
	moves  int
	wrong  []string
}

func newBilling(c *cluster) *billing {
	return &billing{c: c, owners: map[int32]string{}, seen: map[[2]int64]bool{}}
}

// joins starts a member, which leaves when leave is called.
func (g *billing) joins(name string, more ...kgo.Opt) (leave func()) {
	t := g.c.t
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	releases := func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { g.releases(name, lost["orders"]) }
	client, err := kgo.NewClient(append(append(patient(), more...), kgo.SeedBrokers(g.c.seeds()...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.AutoCommitInterval(200*time.Millisecond), kgo.SessionTimeout(30*time.Second),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) { g.takes(name, got["orders"]) }),
		kgo.OnPartitionsRevoked(releases), kgo.OnPartitionsLost(releases))...)
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for ctx.Err() == nil {
			fetches := client.PollFetches(ctx)
			g.mu.Lock()
			fetches.EachRecord(func(r *kgo.Record) { g.seen[[2]int64{int64(r.Partition), r.Offset}] = true })
			g.mu.Unlock()
		}
	}()
	return sync.OnceFunc(func() {
		stop()
		<-ended
		client.Close()
	})
}

func (g *billing) takes(member string, partitions []int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range partitions {
		if owner := g.owners[p]; owner != "" {
			g.wrong = append(g.wrong, fmt.Sprintf("%s was given partition %d, which %s holds", member, p, owner))
		}
		g.owners[p] = member
		g.moves++
	}
}

func (g *billing) releases(member string, partitions []int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range partitions {
		if g.owners[p] == member {
			delete(g.owners, p)
		}
	}
}

// watch looks at the committed offsets until ctx ends: none may go back.
func (g *billing) watch(ctx context.Context) {
	a, last := g.c.admin(), map[int32]int64{}
	for ctx.Err() == nil {
		offsets, err := a.FetchOffsets(ctx, "billing")
		if err == nil && offsets.Error() == nil {
			offsets.Each(func(o kadm.OffsetResponse) {
				if o.At < last[o.Partition] {
					g.mu.Lock()
					g.wrong = append(g.wrong, fmt.Sprintf("partition %d was committed up to %d, and then up to %d", o.Partition, last[o.Partition], o.At))
					g.mu.Unlock()
				}
				last[o.Partition] = max(last[o.Partition], o.At)
			})
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

// read is how many different records the group has read.
func (g *billing) read() int64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return int64(len(g.seen))
}

// awaitAll waits until the group has read all of a trial that is over.
func (g *billing) awaitAll(tr *trial) {
	t := g.c.t
	t.Helper()
	want := int64(0)
	until(t, "every partition says where it ends", func() bool {
		ends, err := g.c.admin().ListEndOffsets(t.Context(), tr.topic)
		want = 0
		ends.Each(func(o kadm.ListedOffset) { want += o.Offset })
		return err == nil && ends.Error() == nil && len(ends[tr.topic]) == int(tr.partitions)
	})
	until(t, "the group has read every offset", func() bool { return g.read() >= want })
}

// judge says what went wrong, when all members have left.
func (g *billing) judge() {
	t := g.c.t
	t.Helper()
	t.Logf("partitions were given away %d times", g.moves)
	for _, wrong := range g.wrong {
		t.Errorf("C8 %s", wrong)
	}
}

// coordinator is the node that coordinates a group.
func (c *cluster) coordinator(group string) *member {
	c.t.Helper()
	var node int32
	until(c.t, "the group has a coordinator", func() bool {
		found := c.admin().FindGroupCoordinators(c.t.Context(), group)
		node = found[group].NodeID
		return found.Error() == nil && node > 0
	})
	return c.nodes[node]
}

// A group reads while its members come and go, and the node that coordinates it is
// killed again and again: it reads everything, no partition has two owners at once,
// and no committed offset goes back.
func TestAGroupReadsEverythingWhileItsCoordinatorIsKilled(t *testing.T) {
	long(t)
	t.Parallel()
	c := newCluster(t, clusterSettings{})
	rnd := choices(t, 2140)
	tr := c.begin(rnd, "orders", 6, 3)
	g := newBilling(c)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	var watching sync.WaitGroup
	watching.Go(func() { g.watch(ctx) })
	var members []func()
	for i := range 3 {
		members = append(members, g.joins(fmt.Sprint("member ", i)))
	}
	for i := range times(2, 3, 30) {
		m := c.coordinator("billing")
		m.kill()
		members = append(members, g.joins(fmt.Sprint("member ", 3+i)))
		tr.flows(500)
		m.start()
		members[0]()
		members = members[1:]
		c.awaitInSync("orders", 6, 3)
	}
	tr.judge()
	g.awaitAll(tr)
	for _, leave := range members {
		leave()
	}
	stop()
	watching.Wait()
	g.judge()
	c.stopAll()
}
