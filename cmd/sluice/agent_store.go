package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/storeplace"
	"github.com/sluicehq/sluice/topologies"
)

func (f *agentFlags) addLeaveBacklog(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.leaveBacklog, "leave-backlog", false, "go on although a store that the agent had with another --data, HOME or user holds undelivered events; needed once")
}

// findStore finds the store of t's agent, or takes that of --data. The caller releases it.
func (f *agentFlags) findStore(cmd *cobra.Command, cfg config.Node, def deploy.Definition, t *topologies.Topology) (*agentstore.Store, error) {
	home, err := os.UserHomeDir()
	if err != nil && cfg.Dir == "" {
		return nil, fmt.Errorf("no --data, and no home directory: %w", err)
	}
	store, err := agentstore.Find(cmd.Context(), agentstore.Request{
		Agent: &t.Agents[0], OtherAgents: t.Origin.OtherAgents, Definition: def, URIs: f.conf.URIs,
		Home: home, Data: cfg.Dir, KeyFile: cfg.EncryptionKeyFile, Drain: cfg.Drain, DryRun: f.dryRun,
		DataOfImage: config.IsImageData(f.node.origins), LeaveBacklog: f.leaveBacklog,
		AccountHome: agentstore.AccountHome(), MachineDir: storeplace.MachineDir,
		Log: cli.NewLogger(cmd.ErrOrStderr(), cfg.LogLevel),
	})
	_, onDisk := errors.AsType[*fs.PathError](err)
	if onDisk || errors.Is(err, context.Canceled) || errors.Is(err, persistence.ErrInUse) {
		return nil, err // no fault of the configuration, so a restart may succeed
	}
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return store, nil
}

// findNodeStore finds and prints the store of a node or an edge host. The usual one is ~/.sluice/folder.
// origins are as in agentstore.Node.
func findNodeStore(cmd *cobra.Command, cfg config.Node, folder string, origins []string) (string, error) {
	home, _ := os.UserHomeDir() // Store says so if it needs one
	node := agentstore.Node{
		Name: cfg.Name, Origins: origins, Data: cfg.Dir,
		Home: home, InHome: filepath.Join(".sluice", folder), MachineDir: storeplace.MachineDir,
	}
	dir, err := node.Store()
	if err != nil {
		return "", err
	}
	cmd.PrintErrln("store:", dir)
	if err := node.Remember(dir); err != nil {
		cli.NewLogger(cmd.ErrOrStderr(), cfg.LogLevel).Info("cannot register the store; keep --data and HOME as they are", "err", err)
	}
	return dir, nil
}
