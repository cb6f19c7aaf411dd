package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/internal/coordwait"
)

// Coordinators with one replica make an election that lasts.
func TestAListSaysThatACoordinatorIsMissing(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	const groups = 8 // one for each coordinator
	const unreplicated = "offsets.topic.replication.factor=1 transaction.state.log.replication.factor=1"
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--broker-configs", unreplicated}})
	c.Create("orders", 1, 3)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 0, -1)
	for i := range groups {
		harness.Until(t, "a group commits", func() bool { return c.Admin().CommitAllOffsets(t.Context(), fmt.Sprint("g", i), offsets) == nil })
	}
	harness.Until(t, "a transactional id exists", func() bool {
		_, _, err := c.NewClient(kgo.TransactionalID("shop")).ProducerID(t.Context())
		return err == nil
	})
	client := c.NewClient(kgo.RequestRetries(0))
	admin := kadm.NewClient(client)
	whole := func() bool {
		listed, groupsErr := admin.ListGroups(t.Context())
		ids, idsErr := admin.ListTransactions(t.Context(), nil, nil)
		return groupsErr == nil && idsErr == nil && len(listed) == groups && len(ids) == 1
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
		return errors.Is(err, kerr.CoordinatorNotAvailable) && len(listed) > 0 && len(listed) < groups
	})
	c.Nodes[3].Start()
	harness.Until(t, "all are listed again", whole)
}
