package main

import (
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentstore"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
)

// findStore finds the store of t's agent, or takes that of --data. The caller releases it.
func (f *agentFlags) findStore(cmd *cobra.Command, cfg config.Node, def deploy.Definition, t *topologies.Topology) (*agentstore.Store, error) {
	home, err := os.UserHomeDir()
	if err != nil && cfg.Dir == "" {
		return nil, fmt.Errorf("no --data, and no home directory: %w", err)
	}
	store, err := agentstore.Find(cmd.Context(), agentstore.Request{
		Agent: &t.Agents[0], OtherAgents: t.Origin.OtherAgents, Definition: def, URIs: f.conf.URIs, HostName: f.join.Name,
		Home: home, Data: cfg.Dir, KeyFile: cfg.EncryptionKeyFile, DryRun: f.dryRun,
		Log: cli.NewLogger(cmd.ErrOrStderr(), cfg.LogLevel),
	})
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return store, nil
}
