package kafkatools

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// flagUse says when some flags of a tool take effect. A flag that is given, and has no use
// whose condition holds, is reported by name; so is one that was left out of the table.
type flagUse struct {
	// when lists terms that must all hold: "--x" for a flag that is given, "!--x" for one that
	// is not, a bare word for the tool's first operand, and "a|b" for either.
	when  string
	flags string
}

const (
	brokerFlags      = "bootstrap-server command-config "
	partitionFilters = "under-replicated-partitions unavailable-partitions under-min-isr-partitions at-min-isr-partitions"
	serviceChecks    = "sr-ready|kr-ready|connect-ready|ksql-server-ready|control-center-ready"
)

var flagUses = map[string][]flagUse{
	"kafka-topics": {
		{"", brokerFlags + "create list describe alter delete topic"},
		{"!--bootstrap-server", "zookeeper"},
		{"--create", "replication-factor if-not-exists"},
		{"--create|--alter", "partitions replica-assignment config"}, // --alter has its own warning for --config
		{"!--create", "topic-id exclude-internal if-exists"},
		{"--describe", "topics-with-overrides"},
		{"--describe !--topics-with-overrides", partitionFilters},
	},
	"kafka-console-producer": {
		{"", brokerFlags + `topic property command-property line-reader reader-config compression-codec request-required-acks timeout sync
			max-block-ms max-partition-memory-bytes message-send-max-retries metadata-expiry-ms request-timeout-ms retry-backoff-ms`},
		{"!--max-partition-memory-bytes", "batch-size"},
	},
	"kafka-console-consumer": {
		{"", brokerFlags + `topic include group partition offset max-messages timeout-ms isolation-level property command-property
			formatter formatter-config key-deserializer value-deserializer skip-message-on-error`},
		{"!--bootstrap-server", "zookeeper"},
		{"!--offset", "from-beginning"},
	},
	"kafka-consumer-groups": {
		{"", brokerFlags + "list describe delete delete-offsets reset-offsets all-groups timeout command-property"},
		{"!--list !--all-groups", "group"},
		{"--list", "type state"},
		{"--describe", "members verbose all-topics"},
		{"--describe !--members", "state"},
		{"--describe !--members !--state", "offsets"},
		{"--delete-offsets|--reset-offsets", "topic"},
		{"--reset-offsets", "execute dry-run export from-file to-earliest to-latest to-current to-offset shift-by to-datetime by-duration"},
		{"--reset-offsets !--topic", "all-topics"},
	},
	"kafka-configs": {
		{"!--bootstrap-controller", "bootstrap-server"},
		{"", `command-config bootstrap-controller describe alter entity-type entity-name entity-default topic group broker client user ip
			broker-defaults client-defaults user-defaults ip-defaults`},
		{"!--bootstrap-server !--bootstrap-controller", "zookeeper"},
		{"--describe", "all"},
		{"--alter", "add-config add-config-file delete-config"},
	},
	"kafka-get-offsets":         {{"", brokerFlags + "topic partitions time topic-partitions exclude-internal-topics"}},
	"kafka-broker-api-versions": {{"", brokerFlags}},
	"kafka-acls": {
		{"!--bootstrap-controller", "bootstrap-server"},
		{"", "command-config bootstrap-controller add remove list force topic transactional-id allow-principal deny-principal principal"},
		{"--topic|--group|--cluster|--transactional-id|--delegation-token|--user-principal", "resource-pattern-type"},
		{"--allow-principal|--deny-principal", "operation"},
		{"--allow-principal", "allow-host producer consumer idempotent"},
		{"--deny-principal", "deny-host"},
		{"!--producer|--consumer|!--allow-principal", "group"},
		{"!--producer|--idempotent|!--allow-principal", "cluster"},
		{"!--producer !--consumer", "delegation-token user-principal"},
		{"!--allow-principal", "delegation-token user-principal"},
	},
	"kafka-delegation-tokens": {
		{"", brokerFlags + "create renew expire describe"},
		{"--create", "max-life-time-period renewer-principal"},
		{"--create|--describe", "owner-principal"},
		{"--renew|--expire", "hmac"},
		{"--renew", "renew-time-period"},
		{"--expire", "expiry-time-period"},
	},
	"kafka-cluster": {
		{"", "command-config bootstrap-controller"},
		{"!--bootstrap-controller", "bootstrap-server"},
		{"list-endpoints !--bootstrap-controller", "include-fenced-brokers"},
	},
	"kafka-metadata-quorum": {
		{"", "command-config bootstrap-controller status replication human-readable"},
		{"!--bootstrap-controller", "bootstrap-server"},
	},
	"cub": {
		{"kafka-ready", brokerFlags + "security-protocol"},
		{"kafka-ready !--bootstrap-server", "zookeeper"},
		{serviceChecks, "secure"},
		{serviceChecks + "|http-ready", "ignore-cert username password"},
	},
}

// safeguards are flags that seem to limit a deletion or a reset. Where one of them has no
// effect, a warning would come too late.
var safeguards = map[string][]flagUse{
	"kafka-topics":          {{"--delete", "topics-with-overrides " + partitionFilters}},
	"kafka-consumer-groups": {{"--delete|--delete-offsets", "group topic dry-run state type"}, {"--reset-offsets --execute", "group"}},
}

const inertUsage = "ignored, with a warning"

// inertFlags never have an effect, for these reasons.
var inertFlags = map[string]string{
	"max-memory-bytes":                  "the producer reads at most 32 MiB ahead",
	"socket-buffer-size":                "the operating system chooses the size",
	"enable-systest-events":             "it is for Kafka's own system tests",
	"partition-size-limit-per-response": "all partitions come in one response",
}

// reportUnusedFlags makes cmd check its flags against flagUses before it runs.
func reportUnusedFlags(cmd *cobra.Command) {
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, operands []string) error {
		line := commandLine{tool: cmd.Name()}
		if len(operands) > 0 {
			line.words = operands[:1:1]
		}
		cmd.Flags().Visit(func(flag *pflag.Flag) {
			// The tools ask whether a switch was given, and --delete=false must not count.
			flag.Changed = flag.Value.Type() != "bool" || flag.Value.String() == "true"
			if flag.Changed {
				line.words = append(line.words, "--"+flag.Name)
			}
		})
		warnings, err := line.check()
		if err != nil {
			return &cli.UsageError{Err: err}
		}
		for _, warning := range warnings {
			warn(cmd.ErrOrStderr(), "%s", warning)
		}
		return run(cmd, operands)
	}
}

// commandLine has the tool's first operand, and the flags that were given as --name.
type commandLine struct {
	tool  string
	words []string
}

func (c commandLine) check() (warnings []string, err error) {
	for _, word := range c.words {
		flag, isFlag := strings.CutPrefix(word, "--")
		conditions := conditionsOf(flagUses[c.tool], flag)
		if !isFlag || slices.ContainsFunc(conditions, c.meets) {
			continue
		}
		problem := word + " has no effect"
		if reason, inert := inertFlags[flag]; inert {
			problem += ": " + reason
		} else if len(conditions) > 0 {
			problem += " here: it works only " + conditionsText(conditions)
		}
		if slices.ContainsFunc(conditionsOf(safeguards[c.tool], flag), c.meets) {
			return nil, fmt.Errorf("%s: %s; nothing was changed", c.tool, problem)
		}
		warnings = append(warnings, problem)
	}
	return warnings, nil
}

func (c commandLine) meets(condition string) bool {
	holds := func(term string) bool {
		word, negated := strings.CutPrefix(term, "!")
		return slices.Contains(c.words, word) != negated
	}
	for term := range strings.FieldsSeq(condition) {
		if !slices.ContainsFunc(strings.Split(term, "|"), holds) {
			return false
		}
	}
	return true
}

func conditionsOf(uses []flagUse, flag string) (conditions []string) {
	for _, use := range uses {
		if slices.Contains(strings.Fields(use.flags), flag) {
			conditions = append(conditions, use.when)
		}
	}
	return conditions
}

func conditionsText(conditions []string) string {
	text := "with " + strings.NewReplacer(" ", " and with ", "|", " or with ", ",", ", or with ").Replace(strings.Join(conditions, ","))
	return strings.ReplaceAll(text, "with !", "without ")
}
