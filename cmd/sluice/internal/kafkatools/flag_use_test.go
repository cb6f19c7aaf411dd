//go:build long

package kafkatools

import (
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestEveryFlagHasAUseOrAReason(t *testing.T) {
	for _, cmd := range Commands("") {
		cmd.Flags().VisitAll(func(flag *pflag.Flag) {
			_, inert := inertFlags[flag.Name]
			if used := len(conditionsOf(flagUses[cmd.Name()], flag.Name)) > 0; used == inert || inert != (flag.Usage == inertUsage) {
				t.Errorf("%s --%s: want it in flagUses, or else in inertFlags and with inertUsage", cmd.Name(), flag.Name)
			}
		})
		for _, use := range slices.Concat(flagUses[cmd.Name()], safeguards[cmd.Name()]) {
			names := strings.Fields(use.flags)
			for word := range strings.FieldsSeq(strings.NewReplacer("|", " ", "!", "").Replace(use.when)) {
				if name, isFlag := strings.CutPrefix(word, "--"); isFlag {
					names = append(names, name)
				}
			}
			for _, name := range names {
				if cmd.Flags().Lookup(name) == nil {
					t.Errorf("%s has no --%s", cmd.Name(), name)
				}
			}
		}
	}
}

// kafkaOptions are those of Kafka 4.4, besides --bootstrap-server and --command-config.
var kafkaOptions = map[string]string{
	"kafka-topics": `list create delete alter describe topic topic-id config delete-config partitions replication-factor replica-assignment
		under-replicated-partitions unavailable-partitions under-min-isr-partitions at-min-isr-partitions topics-with-overrides if-exists
		if-not-exists exclude-internal partition-size-limit-per-response`,
	"kafka-console-producer": `topic sync compression-codec batch-size message-send-max-retries retry-backoff-ms timeout request-required-acks
		request-timeout-ms metadata-expiry-ms max-block-ms max-memory-bytes max-partition-memory-bytes line-reader socket-buffer-size property
		reader-property reader-config producer-property command-property producer.config`,
	"kafka-console-consumer": `topic include partition offset consumer-property command-property consumer.config formatter property
		formatter-property formatter-config from-beginning max-messages timeout-ms skip-message-on-error key-deserializer value-deserializer
		enable-systest-events isolation-level group`,
	"kafka-consumer-groups": `group topic all-topics list describe all-groups delete timeout reset-offsets delete-offsets dry-run execute export
		to-offset from-file to-datetime by-duration to-earliest to-latest to-current shift-by members verbose offsets state type validate-regex`,
	"kafka-configs": `bootstrap-controller alter describe all entity-type entity-name entity-default add-config add-config-file delete-config
		topic client client-defaults user user-defaults broker broker-defaults broker-logger ip-defaults ip group client-metrics`,
	"kafka-get-offsets": "topic-partitions topic partitions time exclude-internal-topics",
	"kafka-acls": `bootstrap-controller topic cluster group transactional-id idempotent delegation-token resource-pattern-type add remove list
		operation allow-principal deny-principal principal allow-host deny-host producer consumer force user-principal`,
	"kafka-delegation-tokens": "create renew expire describe owner-principal renewer-principal max-life-time-period renew-time-period expiry-time-period hmac",
	"kafka-cluster":           "bootstrap-controller config include-fenced-brokers",
	"kafka-metadata-quorum":   "bootstrap-controller status replication human-readable",
	"kafka-server-stop":       "node-id process-role",
}

// An option that is missing could pass for the abbreviation of another.
func TestEveryOptionOfKafkaIsKnownOrHasARemedy(t *testing.T) {
	for _, cmd := range Commands("") {
		for name := range strings.FieldsSeq(kafkaOptions[cmd.Name()]) {
			flag, err := findFlag(cmd.Flags(), name)
			refused := err != nil && strings.Contains(err.Error(), "--"+name+" is not supported")
			if known := flag != nil && (flag.Name == name || flag.Name == synonyms[name]); !known && !refused {
				t.Errorf("%s --%s: got %+v and %v, want that flag or a remedy", cmd.Name(), name, flag, err)
			}
		}
	}
}

func TestAFlagWithoutEffectIsNamed(t *testing.T) {
	for line, want := range map[string]string{
		"kafka-topics --create --topic --partitions --if-not-exists":           "",
		"kafka-topics --alter --replication-factor":                            "--replication-factor has no effect here: it works only with --create",
		"kafka-topics --list --invented":                                       "--invented has no effect",
		"kafka-console-producer --socket-buffer-size":                          "--socket-buffer-size has no effect: the operating system chooses the size",
		"kafka-consumer-groups --describe --members --state":                   "--state has no effect here: it works only with --list, or with --describe and without --members",
		"kafka-consumer-groups --delete --group --execute":                     "--execute has no effect here: it works only with --reset-offsets",
		"kafka-acls --remove --topic --operation":                              "--operation has no effect here: it works only with --allow-principal or with --deny-principal",
		"kafka-acls --add --allow-principal --producer --consumer --group":     "",
		"cub kafka-ready --bootstrap-server":                                   "",
		"cub wait --bootstrap-server":                                          "--bootstrap-server has no effect here: it works only with kafka-ready",
		"kafka-consumer-groups --delete --group --topic":                       "refused",
		"kafka-consumer-groups --delete --group --dry-run":                     "refused",
		"kafka-consumer-groups --delete --group --all-groups":                  "refused",
		"kafka-consumer-groups --reset-offsets --execute --group --all-groups": "refused",
		"kafka-topics --delete --topic --unavailable-partitions":               "refused",
	} {
		words := strings.Fields(line)
		warnings, err := commandLine{words[0], words[1:]}.check()
		got := strings.Join(warnings, "\n")
		if err != nil {
			got = "refused"
		}
		if got != want {
			t.Errorf("%s: got %q and %v, want %q", line, warnings, err, want)
		}
	}
}
