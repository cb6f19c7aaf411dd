package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentlog"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/agentstore"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

func withLeaveBacklog(cmd *cobra.Command, leave *bool) {
	cmd.Flags().BoolVar(leave, "leave-backlog", false, "go on although a store that the agent had with another --data, HOME, user or command holds undelivered events; needed once")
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
		AccountHome: agentstore.AccountHome(), MachineDir: storedir.MachineDir,
		Log: cli.NewLogger(cmd.ErrOrStderr(), cfg.LogLevel),
	})
	if err != nil {
		return nil, withStoreExitCode(err)
	}
	return store, nil
}

func withStoreExitCode(err error) error {
	_, onDisk := errors.AsType[*fs.PathError](err)
	if onDisk || errors.Is(err, context.Canceled) || errors.Is(err, persistence.ErrInUse) {
		return err // no fault of the configuration, so a restart may succeed
	}
	return &cli.ExitError{Code: cli.ExitConfig, Err: err}
}

// guardBacklogs refuses a node that would leave the backlog of an agent of its files in another store,
// and has o record those agents. named says that the user has chosen the node's store.
func guardBacklogs(cmd *cobra.Command, o *daemon.Options, named, leave bool) (*agentstore.Served, error) {
	cfg := o.Config
	home, _ := os.UserHomeDir() // the registry needs none
	served := agentstore.NewServed(agentstore.Request{
		Node: cfg.Name, Data: cfg.Dir, DataOfNode: !named, LeaveBacklog: leave,
		Home: home, AccountHome: agentstore.AccountHome(), MachineDir: storedir.MachineDir,
		KeyFile: cfg.EncryptionKeyFile, Drain: cfg.Drain, Log: cli.NewLogger(cmd.ErrOrStderr(), cfg.LogLevel),
	}, o.Definitions)
	for _, def := range o.Definitions {
		t, faults := daemon.Load(def, daemon.LoadOptions{AllowExec: cfg.AllowExec, Java: o.Java})
		if t == nil { // the node reports the faults
			continue
		}
		for i := range t.Agents {
			a := &t.Agents[i]
			if !def.Lenient && !def.Compat && topologies.Failed(faults, a.Name) {
				continue
			}
			if err := served.Check(cmd.Context(), def, a); err != nil {
				return nil, withStoreExitCode(err)
			}
		}
	}
	o.BeforeDeploy = func(t *topologies.Topology) error {
		served.Register(t)
		return nil
	}
	o.OnDeploy = served.Record
	return served, nil
}

// findNodeStore finds and prints the store of a node or an edge host. The usual one is ~/.sluice/folder.
// origins are as in agentstore.Node.
func findNodeStore(cmd *cobra.Command, cfg config.Node, folder string, origins []string) (string, error) {
	home, _ := os.UserHomeDir() // Store says so if it needs one
	node := agentstore.Node{
		Name: cfg.Name, Origins: origins, Data: cfg.Dir,
		Home: home, InHome: filepath.Join(".sluice", folder), MachineDir: storedir.MachineDir,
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

// needsOwnBroker reports whether t uses topics of the node that runs it. The sinks of an
// agent that has joined a cluster write to that.
func needsOwnBroker(t *topologies.Topology, joined bool) bool {
	for _, a := range t.Agents {
		if slices.ContainsFunc(slices.Concat(a.Sources, a.Channels), usesOwnBroker) || !joined && slices.ContainsFunc(a.Sinks, usesOwnBroker) {
			return true
		}
	}
	return len(t.Topics) > 0
}

func usesOwnBroker(c topologies.Component) bool {
	if c.Kind == nil {
		return false
	}
	if c.Kind.Has(kinds.KafkaClient) {
		return strings.Contains(c.Settings.Afresh().String("kafka.bootstrap.servers"), kafka.InsideAddr)
	}
	return c.Kind.Has(kinds.NeedsBroker)
}

// openLog starts the agent's log files. Other commands that share its flags write none.
func (f *agentFlags) openLog(cmd *cobra.Command, properties map[string]string, cfg config.Node) {
	out, ok := cmd.ErrOrStderr().(*agentlog.Output)
	if !ok {
		return
	}
	classpath := cli.Java(cmd, properties).Classpath
	options := agentlog.Options{Agent: f.name, ConfDir: f.script.ConfDir, Classpath: classpath, Properties: properties, DryRun: f.dryRun}
	if f.node.given("log-level") {
		options.Level = cfg.LogLevel
	}
	out.Open(options)
}

// endLog also gets an error into the files that came before openLog, such as an unknown flag.
func endLog(out *agentlog.Output, args []string, code int) {
	if code != 0 {
		confDir, classpath, properties, dryRun := flumeng.Scan(args)
		out.Open(agentlog.Options{ConfDir: confDir, Classpath: classpath, Properties: properties, DryRun: dryRun})
	}
	out.LogExit(code)
}
