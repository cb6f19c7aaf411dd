package node

import (
	"context"

	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/balance"
)

func startBalancer(env *environment, balancer *balance.Service) startFunc {
	return func() (stop func()) {
		if !runsBroker(env.Config) {
			return nil
		}
		return task.Background(context.Background(), func(ctx context.Context) {
			task.Parallel([]func(context.Context){balancer.Sample, balancer.Run}, func(_ int, loop func(context.Context)) {
				task.Retry(ctx.Done(), task.Logged(env.Log, "balance"), func() { loop(ctx) })
			})
		})
	}
}
