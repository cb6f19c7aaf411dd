package coordinated

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/coordwait"
)

// ReachableGroups is Groups while some partitions of OffsetsTopic are offline. It leaves out only their groups.
func ReachableGroups(ctx context.Context, client *kgo.Client, offline []int32) ([]Group, error) {
	var listed kadm.ListedGroups
	err := coordwait.ListAllBut(ctx, client, OffsetsTopic, offline, func() (err error) {
		listed, err = coordwait.ListGroups(ctx, client, kmsg.ListGroupsRequest{})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list groups: %w", err)
	}
	return withOffsets(ctx, client, listed)
}

// ReachableTransactionalIDs is ReachableGroups for TransactionalIDs and TransactionsTopic.
func ReachableTransactionalIDs(ctx context.Context, client *kgo.Client, offline []int32) (ids []string, err error) {
	err = coordwait.ListAllBut(ctx, client, TransactionsTopic, offline, func() error {
		listed, err := coordwait.ListTransactions(ctx, client)
		ids = listed.TransactionalIDs()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list transactional ids: %w", err)
	}
	return ids, nil
}
