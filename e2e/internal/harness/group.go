package harness

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/backoff"
)

// Billing is a group whose members say what they hold and what they read.
type Billing struct {
	c *Cluster

	Mu     sync.Mutex
	Owners map[int32]string // of partitions, by member
	Seen   map[[2]int64]bool
	moves  int
	wrong  []string
}

func NewBilling(c *Cluster) *Billing {
	return &Billing{c: c, Owners: map[int32]string{}, Seen: map[[2]int64]bool{}}
}

// Joins starts a member, which leaves when leave is called.
func (g *Billing) Joins(name string, more ...kgo.Opt) (leave func()) {
	t := g.c.T
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	releases := func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { g.releases(name, lost["orders"]) }
	client, err := kgo.NewClient(append(append(Patient(), more...), kgo.SeedBrokers(g.c.Seeds()...), kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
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
			g.Mu.Lock()
			fetches.EachRecord(func(r *kgo.Record) { g.Seen[[2]int64{int64(r.Partition), r.Offset}] = true })
			g.Mu.Unlock()
		}
	}()
	return sync.OnceFunc(func() {
		stop()
		<-ended
		client.Close()
	})
}

func (g *Billing) takes(member string, partitions []int32) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	for _, p := range partitions {
		if owner := g.Owners[p]; owner != "" {
			g.wrong = append(g.wrong, fmt.Sprintf("%s was given partition %d, which %s holds", member, p, owner))
		}
		g.Owners[p] = member
		g.moves++
	}
}

func (g *Billing) releases(member string, partitions []int32) {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	for _, p := range partitions {
		if g.Owners[p] == member {
			delete(g.Owners, p)
		}
	}
}

// Watch looks at the committed offsets until ctx ends: none may go back.
func (g *Billing) Watch(ctx context.Context) {
	a, last := g.c.Admin(), map[int32]int64{}
	for ctx.Err() == nil {
		offsets, err := a.FetchOffsets(ctx, "billing")
		if err == nil && offsets.Error() == nil {
			offsets.Each(func(o kadm.OffsetResponse) {
				if o.At < last[o.Partition] {
					g.Mu.Lock()
					g.wrong = append(g.wrong, fmt.Sprintf("partition %d was committed up to %d, and then up to %d", o.Partition, last[o.Partition], o.At))
					g.Mu.Unlock()
				}
				last[o.Partition] = max(last[o.Partition], o.At)
			})
		}
		backoff.Sleep(ctx, 50*time.Millisecond)
	}
}

// Read is how many different records the group has read.
func (g *Billing) Read() int64 {
	g.Mu.Lock()
	defer g.Mu.Unlock()
	return int64(len(g.Seen))
}

// AwaitAll waits until the group has read all of a trial that is over.
func (g *Billing) AwaitAll(tr *Trial) {
	t := g.c.T
	t.Helper()
	want := int64(0)
	Until(t, "every partition says where it ends", func() bool {
		ends, err := g.c.Admin().ListEndOffsets(t.Context(), tr.Topic)
		want = 0
		ends.Each(func(o kadm.ListedOffset) { want += o.Offset })
		return err == nil && ends.Error() == nil && len(ends[tr.Topic]) == int(tr.Partitions)
	})
	Until(t, "the group has read every offset", func() bool { return g.Read() >= want })
}

// Verify says what went wrong, when all members have left.
func (g *Billing) Verify() {
	t := g.c.T
	t.Helper()
	t.Logf("partitions were given away %d times", g.moves)
	for _, wrong := range g.wrong {
		t.Errorf("C8 %s", wrong)
	}
}
