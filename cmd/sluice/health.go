package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/container"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
)

func newHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready and gets its work done",
		Long: `Exits with 0 if the node is healthy, 1 if it is not, and 69 if it does not answer. It prints
one line per problem. A healthy node is ready, and has no failing actor and no stalled work.
A probe that restarts the node or takes its clients away should pass --ready.`,
		Example: `  sluice health
  sluice health --server /var/lib/sluice --timeout 3s`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	timeout := cmd.Flags().Duration("timeout", 5*time.Second, "how long to wait for an answer")
	onlyReady := cmd.Flags().Bool("ready", false, "exit with 0 if the node is ready, even if work such as a link is stalled")
	inContainer := cmd.Flags().Bool("container", false, "the image's check: as --ready, but find the node in this container, and also require that its Kafka listeners answer and are not all on loopback")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if *inContainer && !cmd.Flags().Changed("server") {
			dir, err := container.FindNode("/proc")
			if err == nil {
				err = cmd.Flags().Set("server", dir)
			}
			if err != nil {
				return &cli.ExitError{Code: cli.ExitUnreachable, Err: err}
			}
		}
		c, err := client()
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), *timeout)
		defer cancel()
		r, err := c.Ready(ctx)
		if err == nil && r.Ready && *inContainer {
			err = container.CheckListeners(ctx, c, &r)
		}
		switch {
		case err != nil && ctx.Err() != nil && cmd.Context().Err() == nil:
			return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("the node has not answered within %s; check its log, or raise --timeout", *timeout)}
		case err != nil:
			return err
		}
		out := cmd.OutOrStdout()
		if *form == "json" {
			err = cli.WriteJSON(out, r)
		} else {
			switch {
			case r.Healthy():
				fmt.Fprintln(out, "ready")
			case r.Ready:
				fmt.Fprintln(out, "ready, but not healthy")
			}
			if !*onlyReady && !*inContainer {
				cluster.WriteRestorePoint(ctx, out, c)
			}
			for _, why := range r.Reasons {
				word := "warning"
				switch {
				case why.Blocks:
					word = "not ready"
				case why.Unhealthy:
					word = "unhealthy"
				}
				fmt.Fprintf(out, "%s: %s: %s\n", word, why.Part, cli.FirstLine(why.Reason))
			}
		}
		passes := r.Healthy()
		if *onlyReady || *inContainer {
			passes = r.Ready
		}
		if err == nil && !passes {
			return &cli.ExitError{Code: cli.ExitFailed, Err: nil}
		}
		return err
	}
	return cmd
}
