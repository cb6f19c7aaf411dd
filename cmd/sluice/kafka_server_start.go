package main

import (
	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkatools"
)

// newKafkaServerStart is sluice serve with the command line of Kafka's script.
func newKafkaServerStart() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "kafka-server-start FILE",
		Short: "Run a node from a server.properties, like kafka-server-start.sh",
		Long: `Runs sluice serve --server-properties FILE. SLUICE_* variables set the other flags of serve.

In sluice's image, KAFKA_* variables override the file, the data goes to a volume, and listeners may
be public without authentication. Elsewhere such a listener needs --insecure-public.

With -daemon the node logs to kafkaServer.out in $LOG_DIR, or else to a temporary file.`,
		Example: `  sluice kafka-server-start config/server.properties --override num.partitions=3
  sluice kafka-server-start --daemon config/server.properties`,
		Args:    cobra.ExactArgs(1),
		Version: thisBuild().String(),
	}
	serve, settings := newServeWithFlags()
	settings.startScript = true
	cmd.Flags().StringArrayVar(&settings.overrides, "override", nil, "broker config as name=value, in place of the file's; repeatable")
	background := cmd.Flags().Bool("daemon", false, "run in the background; return when the node is ready, has failed, or has run for 10 s")
	passedOn := []string{"data", "http", "insecure-public", "ready-json"}
	for _, name := range passedOn {
		own := *serve.Flags().Lookup(name)
		cmd.Flags().AddFlag(&own)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		var flags []string
		for _, name := range passedOn {
			if flag := cmd.Flags().Lookup(name); flag.Changed {
				flags = append(flags, "--"+name+"="+flag.Value.String())
			}
		}
		if *background {
			for _, override := range settings.overrides {
				flags = append(flags, "--override="+override)
			}
			return kafkatools.StartInBackground(append(flags, "--", args[0]), cmd.ErrOrStderr())
		}
		if err := serve.ParseFlags(append(flags, "--server-properties="+args[0])); err != nil {
			return err
		}
		serve.SetContext(cmd.Context())
		serve.SetOut(cmd.OutOrStdout())
		serve.SetErr(cmd.ErrOrStderr())
		if !cmd.Flags().Changed("ready-json") {
			serve.SetErr(cmd.OutOrStdout()) // where scripts read Kafka's log
		}
		return serve.RunE(serve, nil)
	}
	return cmd
}
