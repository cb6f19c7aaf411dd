package harness

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Coordinators is how many of each kind a Ledger uses, and how many partitions its topic has.
const Coordinators = 3

// CoordinatorArgs give a cluster that many coordinators.
func CoordinatorArgs() []string {
	return []string{"--offsets-topic-num-partitions", fmt.Sprint(Coordinators), "--transaction-state-log-num-partitions", fmt.Sprint(Coordinators)}
}

// TwoReplicaArgs also ask for two replicas of every topic, the coordinators' included.
func TwoReplicaArgs() []string {
	return append(CoordinatorArgs(), "--default-replication-factor", "2",
		"--broker-configs", "offsets.topic.replication.factor=2 transaction.state.log.replication.factor=2")
}

// Ledger is a topic whose writes need each of its partitions, and every coordinator.
type Ledger struct {
	c      *Cluster
	topic  string
	Writes int64    // also the offset that its groups have committed
	Values []string // of each partition
}

// NewLedger creates the topic with the default replication factor, which must be replicas.
func (c *Cluster) NewLedger(topic string, replicas int) *Ledger {
	c.T.Helper()
	c.Nodes[1].Do("topic", "create", topic, "--partitions", fmt.Sprint(Coordinators))
	c.AwaitInSync(topic, Coordinators, replicas)
	return c.LedgerOf(topic)
}

// LedgerOf is a Ledger of a topic that exists. Its exported fields say what that holds.
func (c *Cluster) LedgerOf(topic string) *Ledger { return &Ledger{c: c, topic: topic} }

// Write commits a transaction and an offset at each coordinator.
func (l *Ledger) Write() {
	t := l.c.T
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), StillMax)
	defer cancel()
	for i := range Coordinators {
		name := fmt.Sprint("ledger-", i) // consecutive names hash to consecutive coordinators
		value := fmt.Sprintf("%d.%d", l.Writes, i)
		client := l.c.NewClient(kgo.TransactionalID(name))
		Until(t, name+" has a transaction coordinator", func() bool {
			_, _, err := client.ProducerID(ctx)
			return err == nil
		})
		Must(t, client.BeginTransaction())
		ProduceTo(t, client, l.topic, Coordinators, value)
		Must(t, client.EndTransaction(ctx, kgo.TryCommit))
		l.Values = append(l.Values, value)
		l.commitNext(ctx, kadm.NewClient(client), name)
		client.Close()
	}
	l.Writes++
}

func (l *Ledger) commitNext(ctx context.Context, admin *kadm.Client, group string) {
	t := l.c.T
	t.Helper()
	var committed, next kadm.Offsets
	Until(t, group+" has a group coordinator", func() bool {
		answer, err := admin.FetchOffsets(ctx, group)
		committed = answer.Offsets()
		return err == nil && answer.Error() == nil
	})
	if got := committed[l.topic][0].At; got != l.Writes {
		t.Errorf("group %s is at %d, want %d", group, got, l.Writes)
	}
	next.AddOffset(l.topic, 0, l.Writes+1, -1)
	Until(t, group+" commits", func() bool { return admin.CommitAllOffsets(ctx, group, next) == nil })
}

// Check reads each partition, which must have every write once and in order.
func (l *Ledger) Check() {
	l.c.T.Helper()
	want := strings.Join(l.Values, " ")
	got := l.c.ReadCommitted(l.topic, Coordinators, l.Values[len(l.Values)-1])
	if slices.ContainsFunc(got, func(values string) bool { return values != want }) {
		l.c.T.Errorf("the partitions of %s hold %q, want %q in each", l.topic, got, want)
	}
}

// AwaitLayout waits until Kafka's metadata lists that many replicas of its topic. That and the
// coordinators' topics, which the first Write creates, must have that many copies.
func (l *Ledger) AwaitLayout(replicas, copies int) {
	l.c.T.Helper()
	for _, topic := range []string{l.topic, "__consumer_offsets", "__transaction_state"} {
		l.c.AwaitCopies(topic, Coordinators, copies)
	}
	l.c.AwaitInSync(l.topic, Coordinators, replicas)
}
