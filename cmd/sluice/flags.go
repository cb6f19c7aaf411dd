package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/help"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkatools"
)

// flagGroups are the headings in the help of commands that have many flags.
var flagGroups = map[string][]help.Group{
	"sluice serve": append([]help.Group{
		{Title: "Common flags", Flags: "data node kafka kafka-advertise http cluster routes bootstrap settings server-properties"},
	}, nodeFlagGroups...),
	"sluice agent": append([]help.Group{
		{Title: "Common flags", Flags: "name conf-file conf define data http no-reload-conf dryrun settings log-level"},
		{Title: "Flume's configuration", Flags: `conf-uri conf-user conf-password zkConnString zkBasePath backup-directory poll-interval lenient
			compat conf-provider auth-provider`},
		{Title: "Edge agent", Flags: "join token-file label host-name allow-read allow-write proxy uplink-compress uplink-rate"},
	}, nodeFlagGroups...),
	"sluice import flume-channel": {
		{Title: "Common flags", Flags: "name conf-file conf data channel dry-run accept-loss output"},
		{Title: "Remote configuration", Flags: "conf-uri conf-user conf-password zkConnString zkBasePath"},
	},
	"sluice source rewind": {
		{Title: "Common flags", Flags: "to only dry-run name conf-file conf data output"},
		{Title: "Remote configuration", Flags: "conf-uri conf-user conf-password zkConnString zkBasePath"},
	},
	"sluice restore": {
		{Title: "Common flags", Flags: "disk dry-run check rehearse keep-offsets offset-gap output"},
		{Title: "Encryption", Flags: "encryption-key-file encrypt decrypt"},
		{Title: "From the tier", Flags: "from-tier source topics replace-existing accept-loss take-over-tier force yes"},
	},
	"sluice kafka-acls": {
		{Title: "Common flags", Flags: "bootstrap-server command-config list add remove allow-principal operation topic group cluster"},
		{Title: "Principals and hosts", Flags: "deny-principal allow-host deny-host principal"},
		{Title: "Sets of operations", Flags: "producer consumer idempotent"},
		{Title: "Resources", Flags: "resource-pattern-type transactional-id delegation-token user-principal"},
	},
	"sluice kafka-configs": {
		{Title: "Common flags", Flags: `bootstrap-server command-config describe alter entity-type entity-name entity-default
			add-config delete-config all`},
		{Title: "Short forms for entities", Flags: "topic group broker broker-defaults client client-defaults user user-defaults ip ip-defaults"},
	},
	"sluice kafka-console-consumer": {
		{Title: "Common flags", Flags: `bootstrap-server command-config topic group from-beginning partition offset max-messages
			timeout-ms property`},
		{Title: "Printing", Flags: "formatter formatter-config key-deserializer value-deserializer skip-message-on-error"},
		{Title: "Accepted for compatibility", Flags: "enable-systest-events"},
	},
	"sluice kafka-console-producer": {
		{Title: "Common flags", Flags: `bootstrap-server command-config topic property reader-config command-property
			request-required-acks compression-codec batch-size timeout`},
		{Title: "Tuning", Flags: "sync max-partition-memory-bytes message-send-max-retries metadata-expiry-ms request-timeout-ms retry-backoff-ms"},
		{Title: "Accepted for compatibility", Flags: "line-reader max-memory-bytes socket-buffer-size"},
	},
	"sluice kafka-consumer-groups": {
		{Title: "Common flags", Flags: `bootstrap-server command-config list describe reset-offsets delete delete-offsets group
			all-groups topic`},
		{Title: "Listing and describing", Flags: "offsets members state type verbose"},
		{Title: "Resetting offsets", Flags: `execute dry-run export all-topics to-earliest to-latest to-current to-offset to-datetime
			by-duration shift-by from-file`},
	},
	"sluice kafka-topics": {
		{Title: "Common flags", Flags: `bootstrap-server command-config list describe create alter delete topic partitions
			replication-factor`},
		{Title: "Creating and changing", Flags: "config replica-assignment if-not-exists if-exists"},
		{Title: "Filters", Flags: `exclude-internal topic-id topics-with-overrides unavailable-partitions
			under-replicated-partitions under-min-isr-partitions at-min-isr-partitions`},
	},
}

var nodeFlagGroups = []help.Group{
	{Title: "Process", Flags: "log-level drain memory-limit memory-budget ready-json kafka-env container allow-chaos"},
	{Title: "Kafka broker", Flags: `kafka kafka-advertise broker-id rack broker-configs auto-create-topics num-partitions
		default-replication-factor replication-factor-clamp group-initial-rebalance-delay
		offsets-topic-num-partitions transaction-state-log-num-partitions validate-batches
		zero-copy-fetch`},
	{Title: "Cluster", Flags: "cluster-advertise bootstrap-expect cluster-lost-after cluster-direct nats-url nats-credentials"},
	{Title: "Pipelines and Java plugins", Flags: "fleet allow-exec lenient compat define classpath plugins-path java"},
	{Title: "Storage", Flags: "disk leave-backlog flush store-min-free store-value-threshold encryption-key-file scrub-interval scrub-rate"},
	{Title: "Tiered storage and backup", Flags: `tier tier-backup tier-backup-grace tier-interval tier-compression tier-scrub-interval
		tier-principal tier-keytab`},
	{Title: "Schema registry", Flags: "registry schema-registry schema-registry-ca"},
	{Title: "Client security", Flags: `tls-cert tls-key tls-client-auth tls-ca tls-crl sasl-mechanisms initial-users acls super-users
		delegation-token-key-file insecure-public`},
	{Title: "Security between nodes", Flags: `cluster-key cluster-cert cluster-cert-key cluster-ca cluster-crl cluster-previous
		cluster-previous-routes cluster-previous-key`},
	{Title: "Admin API, metrics and audit log", Flags: `http-hosts http-tls http-admins http-readers http-trust-owner partition-metrics jmx-exporter-metrics audit-log
		audit-log-size`},
}

// listSeparators names the string flags that take a list, to which a repeated flag adds.
var listSeparators = map[string]string{
	"http-admins": ";", "http-readers": ";", "super-users": ";",
	"http-hosts": ",", "sasl-mechanisms": ",", "selector": ",",
}

// replacedLists names the string flags whose list is one whole, such as the addresses of one cluster.
// Scripts repeat them to override a default, and a union could reach the wrong cluster. So the last
// value applies, with a warning.
var replacedLists = []string{
	"bootstrap", "bootstrap-server", "cluster-previous-routes", "from", "kafka", "kafka-advertise", "nats-url",
	"rollout", "routes", "schema-registry", "server", "where", "zkConnString", "zookeeper",
}

// handleRepeatedLists keeps the flags of c and its subcommands from dropping a list silently.
func handleRepeatedLists(c *cobra.Command) {
	if slices.Contains(kafkatools.Names, c.Name()) {
		return // they warn of every repeated flag
	}
	c.Flags().VisitAll(func(f *pflag.Flag) {
		separator, adds := listSeparators[f.Name]
		if f.Value.Type() != "string" || !adds && !slices.Contains(replacedLists, f.Name) {
			return
		}
		f.Value = &listValue{Value: f.Value, cmd: c, flag: f, separator: separator}
		if adds {
			f.Usage += "; repeatable"
		}
	})
	for _, sub := range c.Commands() {
		handleRepeatedLists(sub)
	}
}

// listValue is the value of a string flag that takes a list.
type listValue struct {
	pflag.Value
	cmd       *cobra.Command
	flag      *pflag.Flag
	separator string // empty for one of replacedLists
}

func (v *listValue) Set(text string) error {
	earlier := v.String()
	switch {
	case !v.flag.Changed || earlier == "" || earlier == text:
	case v.separator == "":
		v.cmd.PrintErrf("warning: only the last --%s applies; put all that you need into one\n", v.flag.Name)
	default:
		text = strings.TrimSuffix(earlier+v.separator+text, v.separator)
	}
	return v.Value.Set(text)
}
