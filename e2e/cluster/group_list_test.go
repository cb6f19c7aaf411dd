package cluster

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/internal/coordwait"
)

const (
	// Coordinators with one replica make an election that lasts.
	unreplicatedCoordinators = "offsets.topic.replication.factor=1 transaction.state.log.replication.factor=1"
	// So many groups or transactional ids give each node some.
	coordinatedNames = 8
)

func commitOrders(t *testing.T, c *harness.Cluster, group string, at int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, at, -1)
	harness.Until(t, group+" commits", func() bool { return c.Admin().CommitAllOffsets(t.Context(), group, offsets) == nil })
}

func TestAListSaysThatACoordinatorIsMissing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--broker-configs", unreplicatedCoordinators}})
	c.Create("orders", 1, 3, "scale", "ordered")
	for i := range coordinatedNames {
		commitOrders(t, c, fmt.Sprint("g", i), 0)
		harness.Until(t, "a transactional id exists", func() bool {
			_, _, err := c.NewClient(kgo.TransactionalID(fmt.Sprint("shop", i))).ProducerID(t.Context())
			return err == nil
		})
	}
	call := func(line string) (stdout, stderr string, code int) {
		return harness.Call(t, append(strings.Fields(line), "--bootstrap-server", c.Nodes[1].Kafka)...)
	}
	if _, stderr, code := call("scale topic orders --partitions 2"); code != 0 {
		t.Fatal(stderr)
	}
	client := c.NewClient(kgo.RequestRetries(0))
	admin := kadm.NewClient(client)
	whole := func() bool {
		listed, groupsErr := admin.ListGroups(t.Context())
		ids, idsErr := admin.ListTransactions(t.Context(), nil, nil)
		return groupsErr == nil && idsErr == nil && len(listed) == coordinatedNames && len(ids) == coordinatedNames
	}
	harness.Until(t, "all are listed", whole)

	c.Nodes[3].Kill()
	harness.Until(t, "both lists fail for want of a coordinator", func() bool {
		_, groupsErr := admin.ListGroups(t.Context())
		_, idsErr := admin.ListTransactions(t.Context(), nil, nil)
		return errors.Is(groupsErr, kerr.CoordinatorNotAvailable) && errors.Is(idsErr, kerr.CoordinatorNotAvailable)
	})
	harness.Until(t, "the other groups come with the error", func() bool {
		listed, err := coordwait.ListGroups(t.Context(), client, kmsg.ListGroupsRequest{})
		return errors.Is(err, kerr.CoordinatorNotAvailable) && len(listed) > 0 && len(listed) < coordinatedNames
	})
	harness.Until(t, "the other transactional ids come with the error", func() bool {
		listed, err := coordwait.ListTransactions(t.Context(), client)
		return errors.Is(err, kerr.CoordinatorNotAvailable) && len(listed) > 0 && len(listed) < coordinatedNames
	})
	if stdout, stderr, code := call("group list"); code != 1 || !strings.Contains(stdout, "\ng") || !strings.Contains(stderr, "groups may be missing") {
		t.Errorf("group list: exit %d; want 1, the other groups, and that some are missing:\n%s%s", code, stdout, stderr)
	}
	if stdout, stderr, code := call("topic describe orders"); code != 0 || !strings.Contains(stderr, "groups may be missing") {
		t.Errorf("topic describe: exit %d; want 0 and a warning:\n%s%s", code, stdout, stderr)
	}
	c.Nodes[3].Start()
	harness.Until(t, "all are listed again", whole)
}

func TestARestorePointHasTheOtherGroupsWhileACoordinatorIsOffline(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	store := directoryStore(t)
	c := store.cluster(t, 3, "--tier-backup", "--broker-configs", unreplicatedCoordinators)
	c.StartAll()
	c.Create("orders", 1, 3)
	produceEach(t, c, "orders", "first", "second")
	for i := range coordinatedNames {
		commitOrders(t, c, fmt.Sprint("g", i), 1)
	}
	groups, err := c.Admin().ListGroups(t.Context())
	harness.Must(t, err)
	lost := c.Nodes[3]
	lost.Kill()
	var reachable []string
	for _, g := range groups.Sorted() {
		if g.Coordinator != int32(lost.Number) {
			commitOrders(t, c, g.Group, 2)
			reachable = append(reachable, g.Group)
		}
	}
	if len(reachable) == 0 || len(reachable) == coordinatedNames {
		t.Fatalf("the groups are not spread over the nodes: %v", groups)
	}
	committed := time.Now()
	harness.Until(t, "a later restore point", func() bool { return tierOf(t, c.Nodes[1].HTTP).RestorePoint.After(committed) })
	for _, m := range c.Others(lost) {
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
