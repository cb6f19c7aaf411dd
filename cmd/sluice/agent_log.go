package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentlog"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
	"github.com/sluicehq/sluice/runtime/config"
)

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
