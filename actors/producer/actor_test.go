package producer_test

import (
	"errors"
	"testing"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence/record"
)

// client is a producer actor whose coordinator is the test.
type client struct {
	producer.Ref
	tree    *supervise.Tree
	log     partition.Ref
	asked   chan txn.Add
	answers chan partition.Appended
	ended   chan error
}

func spawn(t *testing.T) *client {
	t.Helper()
	node := partitiontest.New(t)
	c := &client{
		tree: node.Tree, log: node.Partition(partition.ID{Topic: "orders"}, [16]byte{}),
		asked: make(chan txn.Add, 16), answers: make(chan partition.Appended, 16), ended: make(chan error, 1),
	}
	env := producer.Env{
		Partition: func(id partition.ID) (partition.Ref, error) {
			if id.Topic == "panic" {
				panic("on purpose")
			}
			return c.log, nil
		},
		Add: func(a txn.Add) { c.asked <- a },
	}
	var err error
	if c.Ref, err = producer.Spawn(node, node.Tree, env, producer.Spec{Peer: "here", Ended: func(err error) { c.ended <- err }}); err != nil {
		t.Fatal(err)
	}
	return c
}

// send is one transactional request with a batch for each topic.
func (c *client) send(sequence int32, topics ...string) {
	m := producer.Produce{ClientID: "app", Transaction: &producer.Transaction{ID: "t", Add: true}}
	for _, topic := range topics {
		m.Writes = append(m.Writes, producer.Write{
			ID: partition.ID{Topic: topic}, Batch: transactional(sequence), LeaderEpoch: -1, Done: func(a partition.Appended) { c.answers <- a },
		})
	}
	c.Produce(m)
}

func TestTheActorKeepsRequestsInOrderWhileTheCoordinatorIsAsked(t *testing.T) {
	c := spawn(t)
	for i := range int32(4) {
		c.send(i, "orders")
	}
	for next := record.Offset(0); next < 4; {
		select {
		case a := <-c.asked:
			a.Done([]int16{0})
		case a := <-c.answers:
			if a.Err != nil || a.Base != next {
				t.Fatalf("batch %d at %d: %v", next, a.Base, a.Err)
			}
			next++
		}
	}
	p, err := c.tree.Get("producer/1")
	if err != nil {
		t.Fatal(err)
	}
	if got := p.Client; got.ID != "app" || got.Peer != "here" || len(got.Topics) != 1 || got.Requests != 4 || got.Records != 4 {
		t.Errorf("the tree shows %+v", got)
	}
}

func TestAnActorThatEndsFailsEachOpenWriteOnce(t *testing.T) {
	for _, how := range []string{"kill", "panic"} {
		c := spawn(t)
		c.send(0, "orders") // waits for the coordinator
		c.send(1, "orders") // waits for its turn
		question, open := <-c.asked, 3
		if how == "panic" {
			c.send(2, "before", "panic", "after")
			open += 3
		} else if err := c.tree.Kill("producer/1", "test"); err != nil {
			t.Fatal(err)
		}
		if err := <-c.ended; errors.Is(err, supervise.ErrStopped) != (how == "kill") {
			t.Errorf("%s: ended with %v", how, err)
		}
		question.Done([]int16{0})
		c.send(3, "last")
		for range open {
			if a := <-c.answers; !errors.Is(a.Err, supervise.ErrStopped) {
				t.Errorf("%s: a write ended with %+v", how, a)
			}
		}
		if len(c.answers) != 0 || c.log.LogEnd() != 0 {
			t.Errorf("%s: %d extra answers, %d records in the log", how, len(c.answers), c.log.LogEnd())
		}
	}
}
