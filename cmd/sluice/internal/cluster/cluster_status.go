package cluster

import (
	"context"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

// clusterStatusTimeout bounds one request for the cluster's status. A frozen node
// accepts the connection and never answers.
const clusterStatusTimeout = 15 * time.Second

func Status(ctx context.Context, c *admin.Client) (admin.ClusterStatus, error) {
	return statusFrom(ctx, c.Cluster)
}

func statusFrom(ctx context.Context, ask func(context.Context) (admin.ClusterStatus, error)) (admin.ClusterStatus, error) {
	limited, cancel := context.WithTimeout(ctx, clusterStatusTimeout)
	defer cancel()
	s, err := ask(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("the node has not answered within %s; try another node with --server", clusterStatusTimeout)}
	}
	return s, err
}
