package main

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/datadir"
	"github.com/sluicehq/sluice/runtime/daemon"
)

// runDaemon hands the process to a daemon until a signal stops it.
func runDaemon(cmd *cobra.Command, o daemon.Options, readyJSON bool) error {
	o.Standalone, o.Version = true, thisBuild().Version
	o.Progress, o.Log = cmd.ErrOrStderr(), cli.NewLogger(cmd.ErrOrStderr(), o.Config.LogLevel)
	if readyJSON {
		o.OnReady = func(d *daemon.Daemon) { _ = cli.WriteJSONLine(cmd.OutOrStdout(), readyLine(d)) }
	}
	// The command's context ends on SIGINT, which the daemon handles itself.
	err := daemon.Run(context.WithoutCancel(cmd.Context()), o)
	if errors.Is(err, daemon.ErrInterrupted) {
		return &cli.ExitError{Code: cli.ExitInterrupted}
	}
	return datadir.WithCopyHint(err)
}

// readyLine is what --ready-json prints.
func readyLine(d *daemon.Daemon) map[string]string {
	status := d.Status()
	line := status.Addresses
	line["node"] = status.Node
	if id := d.Node().Cluster.ClusterID(); id != "" {
		line["clusterId"] = id
	}
	return line
}

// outliveReaders has this process run on when whoever reads its output has ended.
func outliveReaders() {
	// An ignored signal would be ignored by the commands of sources, too.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}
