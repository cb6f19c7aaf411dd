package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cluster"
	"github.com/sluicehq/sluice/cmd/sluice/internal/container"
	"github.com/sluicehq/sluice/cmd/sluice/internal/nodeflags"
	"github.com/sluicehq/sluice/runtime/admin"
)

func newHealth() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready and gets its work done",
		Long: `Exits with 0 if the node is healthy, 1 if it is not, and 69 if it does not answer. It prints
one line per problem. A healthy node is ready, and has no failing actor and no stalled work.

Give --live to a probe that restarts the node. It fails only if a restart would help: when an actor
is FAILED or has been stuck for a minute, and never for a sink's destination, a link or a bucket.

Between the nodes of a rolling restart, use sluice cluster health --wait.`,
		Example: `  sluice health
  sluice health --live --server /var/lib/sluice --timeout 3s`,
		Args: cobra.NoArgs,
	}
	form, client := cli.WithOutput(cmd), nodeflags.AboutOneNode(cmd, nodeflags.WithServer(cmd))
	timeout := cmd.Flags().Duration("timeout", 5*time.Second, "how long to wait for an answer")
	onlyLive := cmd.Flags().Bool("live", false, "exit with 0 unless a restart would help")
	onlyReady := cmd.Flags().Bool("ready", false, "exit with 0 if the node serves and every source and sink works, even if a link or the tier is stalled")
	inContainer := cmd.Flags().Bool("container", false, "the image's check: as --live, but find the node in this container, and also require that it has started and that its Kafka listeners answer and are not all on loopback")
	cmd.MarkFlagsMutuallyExclusive("live", "ready")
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
		serves := true
		if err == nil && *inContainer {
			serves, err = container.Serves(ctx, c, &r)
		}
		switch {
		case err != nil && ctx.Err() != nil && cmd.Context().Err() == nil:
			return &cli.ExitError{Code: cli.ExitUnreachable, Err: fmt.Errorf("the node has not answered within %s; check its log, or raise --timeout", *timeout)}
		case err != nil:
			return err
		}
		passes := r.Healthy()
		switch {
		case *onlyReady:
			passes = r.Ready
		case *onlyLive || *inContainer:
			passes = serves && !r.NeedsRestart
		}
		if out := cmd.OutOrStdout(); *form == "json" {
			err = cli.WriteJSON(out, r)
		} else {
			writeVerdict(out, r, passes)
			if !*onlyLive && !*onlyReady && !*inContainer {
				cluster.WriteRestorePoint(ctx, out, c)
			}
			writeReasons(out, r.Reasons)
		}
		if err == nil && !passes {
			return &cli.ExitError{Code: cli.ExitFailed, Err: nil}
		}
		return err
	}
	return cmd
}

func writeVerdict(out io.Writer, r admin.Readiness, passes bool) {
	switch {
	case r.Healthy():
		fmt.Fprintln(out, "ready")
	case r.Ready:
		fmt.Fprintln(out, "ready, but not healthy")
	case passes:
		fmt.Fprintln(out, "live: a restart would not help")
	}
	if r.NeedsRestart {
		fmt.Fprintln(out, "the node needs a restart")
	}
}

func writeReasons(out io.Writer, reasons []admin.Reason) {
	for _, why := range reasons {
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
