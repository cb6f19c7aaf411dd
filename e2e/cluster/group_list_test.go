package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// coordinators is the number of partitions of their topics. Names that differ in a last digit give each one.
const coordinators = 8

// loseCoordinators kills two of five nodes, so that each of topics has partitions with and without a
// quorum, and orders keeps its own. One replica each would not last: the controller adds more.
func loseCoordinators(t *testing.T, c *harness.Cluster, topics ...string) (lost []*harness.Member) {
	t.Helper()
	untilVoters(t, c.Nodes[1].Kafka, 5)
	for _, topic := range topics {
		c.AwaitInSync(topic, coordinators, 3)
	}
	details, err := c.Admin().ListTopicsWithInternal(t.Context())
	harness.Must(t, err)
	for i, first := range c.Nodes[1:] {
		for _, second := range c.Nodes[i+2:] {
			lost = []*harness.Member{first, second}
			unfit := func(topic string) bool { return len(withoutQuorum(details[topic], lost))%coordinators == 0 }
			if len(withoutQuorum(details["orders"], lost)) == 0 && !slices.ContainsFunc(topics, unfit) {
				first.Kill()
				second.Kill()
				for _, topic := range topics {
					for _, m := range c.Others(lost...) {
						awaitElections(t, m, topic, withoutQuorum(details[topic], lost))
					}
				}
				return lost
			}
		}
	}
	t.Fatalf("no two nodes have some of the coordinators: %v", details)
	return nil
}

// awaitElections waits until m knows that the offline partitions have no leader, whether or not
// it has a replica of them, and knows the leaders of the others.
func awaitElections(t *testing.T, m *harness.Member, topic string, offline []int32) {
	t.Helper()
	client := harness.NewClient(t, kgo.SeedBrokers(m.Kafka))
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	unsettled := func(p kmsg.MetadataResponseTopicPartition) bool {
		if slices.Contains(offline, p.Partition) {
			return p.Leader >= 0 || p.ErrorCode != kerr.LeaderNotAvailable.Code || len(p.ISR) != 1 || len(p.OfflineReplicas) != 2
		}
		return p.Leader < 0
	}
	harness.Until(t, "the elections are over on "+m.Name(), func() bool {
		answer, err := request.RequestWith(t.Context(), client.SeedBrokers()[0])
		return err == nil && !slices.ContainsFunc(answer.Topics[0].Partitions, unsettled)
	})
}

// withoutQuorum returns the partitions that have both lost nodes among their three replicas.
func withoutQuorum(topic kadm.TopicDetail, lost []*harness.Member) (partitions []int32) {
	for _, p := range topic.Partitions {
		if slices.Contains(p.Replicas, int32(lost[0].Number)) && slices.Contains(p.Replicas, int32(lost[1].Number)) {
			partitions = append(partitions, p.Partition)
		}
	}
	return partitions
}

func commitOrders(t *testing.T, c *harness.Cluster, group string, at int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, at, -1)
	harness.Until(t, group+" commits", func() bool { return c.Admin().CommitAllOffsets(t.Context(), group, offsets) == nil })
}

func TestAListSaysThatACoordinatorIsMissing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Nodes: 5})
	c.Create("orders", 1, 3, "scale", "ordered")
	for i := range coordinators {
		commitOrders(t, c, fmt.Sprint("g", i), 0)
		harness.Until(t, "a transactional id exists", func() bool {
			_, _, err := c.NewClient(kgo.TransactionalID(fmt.Sprint("shop", i))).ProducerID(t.Context())
			return err == nil
		})
	}
	call := func(line string) (stdout, stderr string, code int) {
		return harness.Call(t, append(strings.Fields(line), "--bootstrap-server", strings.Join(c.Seeds(), ","))...)
	}
	if _, stderr, code := call("scale topic orders --partitions 2"); code != 0 {
		t.Fatal(stderr)
	}
	client := c.NewClient(kgo.RequestRetries(0))
	admin := kadm.NewClient(client)
	whole := func() bool {
		listed, groupsErr := admin.ListGroups(t.Context())
		ids, idsErr := admin.ListTransactions(t.Context(), nil, nil)
		return groupsErr == nil && idsErr == nil && len(listed) == coordinators && len(ids) == coordinators
	}
	harness.Until(t, "all are listed", whole)

	lost := loseCoordinators(t, c, "__consumer_offsets", "__transaction_state")
	harness.Until(t, "both lists fail for want of a coordinator", func() bool {
		_, groupsErr := admin.ListGroups(t.Context())
		_, idsErr := admin.ListTransactions(t.Context(), nil, nil)
		return errors.Is(groupsErr, kerr.CoordinatorNotAvailable) && errors.Is(idsErr, kerr.CoordinatorNotAvailable)
	})
	harness.Until(t, "the other groups come with the error", func() bool {
		listed, err := coordwait.ListGroups(t.Context(), client, kmsg.ListGroupsRequest{})
		return errors.Is(err, kerr.CoordinatorNotAvailable) && len(listed) > 0 && len(listed) < coordinators
	})
	harness.Until(t, "the other transactional ids come with the error", func() bool {
		listed, err := coordwait.ListTransactions(t.Context(), client)
		return errors.Is(err, kerr.CoordinatorNotAvailable) && len(listed) > 0 && len(listed) < coordinators
	})
	if stdout, stderr, code := call("group list"); code != 1 || !strings.Contains(stdout, "\ng") || !strings.Contains(stderr, "groups may be missing") {
		t.Errorf("group list: exit %d; want 1, the other groups, and that some are missing:\n%s%s", code, stdout, stderr)
	}
	if stdout, stderr, code := call("topic describe orders"); code != 0 || !strings.Contains(stderr, "groups may be missing") {
		t.Errorf("topic describe: exit %d; want 0 and a warning:\n%s%s", code, stdout, stderr)
	}
	lost[0].Start()
	harness.Until(t, "all are listed again", whole)
}

func TestARestorePointHasTheOtherGroupsWhileACoordinatorIsOffline(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 5, "--tier-backup")
	c.StartAll()
	c.Create("orders", 1, 3)
	produceEach(t, c, "orders", "first", "second")
	for i := range coordinators {
		commitOrders(t, c, fmt.Sprint("g", i), 1)
	}
	lost := loseCoordinators(t, c, "__consumer_offsets")
	survivors := c.Others(lost...)
	admin := kadm.NewClient(harness.NewClient(t, kgo.SeedBrokers(survivors[0].Kafka)))
	details, err := admin.ListTopicsWithInternal(t.Context(), "__consumer_offsets")
	harness.Must(t, err)
	offline := withoutQuorum(details["__consumer_offsets"], lost)
	var reachable []string
	for i := range coordinators {
		if group := fmt.Sprint("g", i); !slices.Contains(offline, int32(broker.Slot(group, coordinators))) {
			commitOrders(t, c, group, 2)
			reachable = append(reachable, group)
		}
	}
	committed := time.Now()
	harness.Until(t, "a later restore point", func() bool { return tierOf(t, survivors[0].HTTP).RestorePoint.After(committed) })
	for _, m := range survivors {
		m.Kill()
	}

	trial := store.cluster(t, 1, "--tier-backup")
	trial.StartAll()
	harness.MustContain(t, trial.Nodes[1].Do("restore", "--from-tier", "--rehearse"), "the restore point lacks __consumer_offsets-")
	for _, group := range reachable {
		offsets, err := trial.Admin().FetchOffsets(t.Context(), group)
		if o, _ := offsets.Lookup("orders", 0); err != nil || o.At != 2 {
			t.Errorf("group %s is restored at offset %d, %v; want 2", group, o.At, err)
		}
	}
}
