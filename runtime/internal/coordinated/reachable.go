package coordinated

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ReachableGroups is Groups while a coordinator is offline: it leaves out the groups that it cannot read.
func ReachableGroups(ctx context.Context, client *kgo.Client) (groups []Group) {
	listed, _ := kadm.NewClient(client).ListGroups(ctx) // with an error, those of the other nodes
	for _, l := range listed.Sorted() {
		groups = append(groups, Group{Name: l.Group, Share: l.ProtocolType == "share"})
	}
	groups, _ = FetchAll(ctx, client, groups) // likewise
	return slices.DeleteFunc(groups, func(g Group) bool { return len(g.Offsets) == 0 })
}

// ReachableTransactionalIDs is TransactionalIDs while a coordinator is offline: it leaves out that one's.
func ReachableTransactionalIDs(ctx context.Context, client *kgo.Client) []string {
	listed, _ := kadm.NewClient(client).ListTransactions(ctx, nil, nil) // with an error, those of the other nodes
	return listed.TransactionalIDs()
}
