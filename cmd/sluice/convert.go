package main

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/load"
)

func newConvert() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "convert FILE...",
		Short: "Convert a flume.conf to YAML, or ZooKeeper-based server.properties files for sluice",
		Long: `Converts Flume configuration files to one YAML topology on stdout. Comments and references
such as ${env:HOME} are preserved. Warnings go to stderr. Later files override earlier ones.

Given the server.properties of all brokers of a Kafka cluster with ZooKeeper, it writes files
with which they form a sluice cluster, and lists the changes on stderr. Several need --out.`,
		Example: `  sluice convert flume.conf > flume.yaml
  sluice convert --out cluster kafka1.properties kafka2.properties kafka3.properties`,
		Args: cobra.MinimumNArgs(1),
	}
	var properties []string
	cli.WithProperties(cmd, &properties)
	cli.WithClasspath(cmd)
	out := cmd.Flags().String("out", "", "directory for converted server.properties files, one for each node")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		sys, err := cli.ParseProperties(properties)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(args, config.IsServerProperties) {
			return convertBrokers(cmd, args, *out)
		} else if *out != "" {
			return &cli.UsageError{Err: errors.New("--out is for server.properties files; a topology goes to stdout")}
		}
		for _, path := range args {
			if load.IsYAML(path) {
				return &cli.UsageError{Err: fmt.Errorf("%s is YAML already", path)}
			}
		}
		d, err := deploy.ReadDefinition(deploy.Definition{Lenient: true, Properties: sys}, args...)
		if err != nil {
			return &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
		files, options := d.Inputs(false)
		options.Kinds = options.Kinds.WithResolver(javaclass.NewFinder(cli.Java(cmd, sys)).Resolver(javaclass.Policy{Inspect: true}))
		text, faults, err := load.Convert(files, load.Options{Options: options})
		if len(faults) > 0 {
			topologies.RenderFaults(cmd.ErrOrStderr(), faults, d.Source)
		}
		if err != nil {
			return &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
		if _, err := cmd.OutOrStdout().Write(text); err != nil {
			return err
		}
		if topologies.Failed(faults, "") {
			return &cli.ExitError{Code: cli.ExitConfig, Err: nil}
		}
		return nil
	}
	return cmd
}
