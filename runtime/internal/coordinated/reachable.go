package coordinated

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/coordwait"
)

// ReachableGroups is Groups while a coordinator is offline: it leaves out the groups that it cannot read.
func ReachableGroups(ctx context.Context, client *kgo.Client) (groups []Group) {
	listed, _ := coordwait.ListGroups(ctx, client, kmsg.ListGroupsRequest{}) // with an error, those of the other coordinators
	for _, l := range listed.Sorted() {
		groups = append(groups, Group{Name: l.Group, Share: l.ProtocolType == "share"})
	}
	groups, _ = FetchAll(ctx, client, groups) // likewise
	return slices.DeleteFunc(groups, func(g Group) bool { return len(g.Offsets) == 0 })
}

// ReachableTransactionalIDs is TransactionalIDs while a coordinator is offline: it leaves out that one's.
func ReachableTransactionalIDs(ctx context.Context, client *kgo.Client) []string {
	listed, _ := coordwait.ListTransactions(ctx, client) // with an error, those of the other coordinators
	return listed.TransactionalIDs()
}
