package main

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/container"
	"github.com/sluicehq/sluice/cmd/sluice/internal/flumeng"
	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/daemon"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func newServe() *cobra.Command {
	cmd, _ := newServeWithFlags()
	return cmd
}

func newServeWithFlags() (*cobra.Command, *nodeFlags) {
	cmd := &cobra.Command{
		Use:   "serve [FILE...]",
		Short: "Run a node; deploy the topology files given",
		Long: `Serve runs a node: a Kafka broker, the admin API, and any agents deployed to it.

Each FILE is deployed as its own topology, on this node only, and reloaded when it changes.
The node does not start if that leaves undelivered events in a store that the file had before.
To run a topology across a cluster, use sluice deploy; such deployments survive a restart.

With --server-properties the node takes its settings from an Apache Kafka node's file, and
with --kafka-env from the KAFKA_* variables of Kafka's container images.

Listeners are on loopback by default. An unauthenticated listener on any other address is
refused unless --insecure-public is given.

Under systemd, settings are read from sluice.yaml in the unit's ConfigurationDirectory
if that file exists and --settings is not given.`,
		Example: `  sluice serve --data /var/lib/sluice flume.conf
  sluice serve --node n1 --data ./data --http 127.0.0.1:0 --kafka 127.0.0.1:0 --ready-json`,
	}
	var readyJSON, lenient, compat, inContainer, leaveBacklog bool
	var properties []string
	cmd.Flags().BoolVar(&readyJSON, "ready-json", false, "print one JSON line with the listeners' addresses on stdout when the node is ready")
	cmd.Flags().BoolVar(&lenient, "lenient", false, "drop faulty components and run the rest, as Flume does")
	cmd.Flags().BoolVar(&inContainer, "container", false, "the image's default: unless listeners, a cluster or security are configured, serve Kafka clients on 0.0.0.0:9092 without authentication, advertised as localhost:9092")
	withLeaveBacklog(cmd, &leaveBacklog)
	cli.WithCompat(cmd, &compat)
	cli.WithProperties(cmd, &properties)
	cli.WithJVM(cmd)
	flags := withNodeFlags(cmd, map[string]string{"http": "127.0.0.1:8484", "kafka": "127.0.0.1:9092"}, "server-properties", "kafka-env", "node", "data", "disk", "http", "http-hosts",
		"http-tls", "http-admins", "http-readers", "http-trust-owner", "audit-log", "audit-log-size",
		"kafka", "kafka-advertise", "cluster", "cluster-advertise", "cluster-direct", "cluster-lost-after", "routes", "bootstrap", "bootstrap-expect", "nats-url", "nats-credentials", "cluster-key", "cluster-cert", "cluster-cert-key", "cluster-ca", "cluster-crl",
		"cluster-previous", "cluster-previous-routes", "cluster-previous-key", "tls-cert", "tls-key", "tls-client-auth", "tls-ca", "tls-crl",
		"fleet", "broker-id", "rack", "auto-create-topics", "num-partitions", "default-replication-factor", "replication-factor-clamp",
		"group-initial-rebalance-delay", "offsets-topic-num-partitions", "transaction-state-log-num-partitions", "broker-configs", "sasl-mechanisms", "initial-users", "delegation-token-key-file", "acls", "super-users", "flush", "drain",
		"tier", "tier-backup", "tier-backup-grace", "tier-interval", "tier-scrub-interval", "tier-compression", "tier-principal", "tier-keytab",
		"registry", "schema-registry", "schema-registry-ca",
		"store-value-threshold", "store-min-free", "encryption-key-file", "memory-limit", "memory-budget", "validate-batches", "zero-copy-fetch", "partition-metrics", "jmx-exporter-metrics", "scrub-interval", "scrub-rate", "allow-exec", "allow-chaos", "insecure-public", "log-level")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		d, err := cli.ParseProperties(properties)
		if err == nil {
			err = flumeng.Apply(d, cmd.ErrOrStderr())
		}
		if err != nil {
			return err
		}
		if !cmd.Flags().Changed("settings") {
			flags.file = serviceSettings()
		}
		if flags.file != "" {
			fmt.Fprintf(cmd.ErrOrStderr(), "settings: %s\n", flags.file)
		}
		flags.properties = d
		flags.container = inContainer && len(args) == 0
		cfg, err := flags.read()
		if err == nil && cfg.ServerProperties != nil && d["java.security.krb5.conf"] == "" {
			err = cli.ExportKrb5Conf(jaas.FromEnvironment(os.Getenv))
		}
		if err != nil {
			return err
		}
		if inContainer && container.OpenListener(&cfg, flags.origins) {
			cmd.PrintErrln("warning:", container.Warning)
		}
		o := daemon.Options{Config: cfg, Origins: flags.origins, Properties: d, Java: cli.Java(cmd, d)}
		var files []string
		for _, path := range args {
			if config.IsServerProperties(path) {
				return &cli.ExitError{Code: cli.ExitConfig, Err: fmt.Errorf("%s configures a Kafka node and is no topology; run sluice serve --server-properties %[1]s", path)}
			}
			def, err := deploy.ReadDefinition(deploy.Definition{Lenient: lenient, Compat: compat, Properties: d}, path)
			if err != nil {
				return &cli.ExitError{Code: cli.ExitConfig, Err: err}
			}
			o.Definitions = append(o.Definitions, def)
			if file, err := filepath.Abs(path); err == nil {
				files = append(files, file)
			}
		}
		if o.Config.Dir, err = findNodeStore(cmd, cfg, cfg.Name, files); err != nil {
			return err
		}
		served, err := guardBacklogs(cmd, &o, cfg.Dir != "", leaveBacklog)
		if err != nil {
			return err
		}
		defer served.Stopped()
		outliveReaders()
		return runDaemon(cmd, o, readyJSON)
	}
	return cmd, flags
}
