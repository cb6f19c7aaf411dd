package main

import "github.com/sluicehq/sluice/cmd/sluice/internal/help"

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
