package main

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/container"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
)

func newHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready",
		Long: `Exits with 0 if the node is ready, 1 if it is not, and 69 if it does not answer. It prints
one line per problem. Use it in container health checks and scripts.`,
		Example: `  sluice health
  sluice health --server /var/lib/sluice --timeout 3s`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.WithServer(cmd)
	timeout := cmd.Flags().Duration("timeout", 5*time.Second, "how long to wait for an answer")
	inContainer := cmd.Flags().Bool("container", false, "the image's check: find the node in this container, and also require that its Kafka listeners answer and are not all on loopback")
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
			if r.Ready {
				fmt.Fprintln(out, "ready")
			}
			for _, why := range r.Reasons {
				word := "warning"
				if why.Blocks {
					word = "not ready"
				}
				fmt.Fprintf(out, "%s: %s: %s\n", word, why.Part, cli.FirstLine(why.Reason))
			}
		}
		if err == nil && !r.Ready {
			return &cli.ExitError{Code: cli.ExitFailed, Err: nil}
		}
		return err
	}
	return cmd
}
