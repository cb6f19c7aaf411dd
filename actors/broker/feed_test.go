package broker_test

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/broker/brokertest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/transport"
)

// feeder sends the positions of a channel, one batch of some of them after the
// other, as a sink does.
type feeder struct {
	t      *testing.T
	id     partition.ID
	number int64
	size   int64
	packer record.Packer
}

// feed sends the positions below end from a node, whatever comes between. The deadline
// is for progress: how many messages are lost on the way, at 5 s each, is chance.
func (f *feeder) feed(n *brokertest.Node, end int64) {
	f.t.Helper()
	ctx, reached := within(f.t), int64(0)
	for at := int64(-1); at < end; {
		if at > reached {
			ctx, reached = within(f.t), at
		}
		if ctx.Err() != nil {
			f.t.Fatalf("no progress for a minute, with %d of %d positions there", reached, end)
		}
		to, err := n.Appender.Target(f.id)
		if err == nil && at < 0 {
			at, err = to.Fed(ctx, f.number)
			at++
		}
		if err != nil {
			at = -1
			continue
		}
		if at >= end {
			return
		}
		last := min(at+f.size, end) - 1
		f.packer.Reset()
		for p := at; p <= last; p++ {
			f.packer.Add(nil, []byte(strconv.FormatInt(p, 10)), nil, time.Now().UnixMilli())
		}
		epoch, sequence := partitionlog.FeederSequence(last)
		b, err := f.packer.Batch(record.None, f.number, epoch, sequence)
		if err != nil {
			f.t.Fatal(err)
		}
		if r := appended(to, append([]byte(nil), b...)); r.Err != nil {
			at, f.size = -1, f.size%5+1 // what comes again is cut otherwise
			continue
		}
		at = last + 1
	}
}

// What a sink sends to a partition of another node is there once, in order, also
// when messages are lost, come twice or late, and when leaders change.
// Its duration varies: the transport also discards overtaken messages, and each
// lost append or answer costs a timeout of 5 s.
func TestWhatASinkFeedsToAnotherNodeIsThereOnce(t *testing.T) {
	tier.Long(t)
	c := brokertest.StartCluster(t, "", "", "")
	makeTopic(t, c, "orders", 1)
	id := partition.ID{Topic: "orders"}
	leader := func() (node int32) {
		eventually(t, "a leader", func() (ok bool) {
			node, _, ok = c.Nodes[1].Leaders.Leader(id)
			return ok
		})
		return node
	}
	from := c.Nodes[leader()%3+1]
	f := &feeder{t: t, id: id, number: partitionlog.FeederID(7), size: 3}
	f.feed(from, 20)
	c.Net.Fail(transport.Faults{Drop: 0.002, Again: 0.2, Late: 0.3, Delay: 40 * time.Millisecond, Seed: 1})
	f.feed(from, 100)
	moved := make(chan struct{})
	go func() {
		defer close(moved)
		for range 3 {
			for n := range c.Nodes {
				_ = c.Nodes[1].Balancer.Elect(within(t), id, n) // to where it can go
			}
		}
	}()
	f.feed(from, 300)
	<-moved
	c.Net.Heal()
	f.feed(from, 310)
	ref, err := c.Nodes[leader()].Catalog.Partition(id)
	if err != nil {
		t.Fatal(err)
	}
	data, err := ref.Read(ref.LogStart(), ref.HighWatermark(), 1<<20, nil)
	if err != nil {
		t.Fatal(err)
	}
	var got, want []string
	for len(data) > 0 {
		b, rest, err := record.Split(data)
		if err != nil {
			t.Fatal(err)
		}
		slab, err := record.Decode(b)
		if err != nil {
			t.Fatal(err)
		}
		for i := range slab.Len() {
			got = append(got, string(slab.Body(i)))
		}
		slab.Release()
		data = rest
	}
	for p := range 310 {
		want = append(want, strconv.Itoa(p))
	}
	if g, w := strings.Join(got, " "), strings.Join(want, " "); g != w {
		t.Errorf("the partition holds\n%s", g)
	}
}
