package kafkatools

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

// synonyms are other names of flags, most of them dropped by Kafka.
var synonyms = map[string]string{
	"broker-list":           "bootstrap-server",
	"bootstrap-servers":     "bootstrap-server",
	"bootstrap-broker-list": "bootstrap-server",
	"zookeeper-connect":     "zookeeper",
	"config":                "command-config",
	"consumer.config":       "command-config",
	"producer.config":       "command-config",
	"whitelist":             "include",
	"consumer-property":     "command-property",
	"producer-property":     "command-property",
	"formatter-property":    "property",
	"reader-property":       "property",
}

// obsolete are flags that Kafka has dropped; they select what is the only behavior.
var obsolete = []string{"new-consumer", "new-producer", "force"}

// remedies are for the flags of Kafka's tools that these lack.
var remedies = map[string]string{
	"bootstrap-controller":  "a controller does not serve this tool; pass --bootstrap-server with a broker's address",
	"zookeeper":             "pass --bootstrap-server with a broker's address",
	"authorizer-properties": "ACLs are not in ZooKeeper; pass --bootstrap-server with a broker's address",
	"authorizer":            "pass --bootstrap-server with a broker's address",
	"delete-config":         "use kafka-configs --alter --topic NAME --delete-config",
	"blacklist":             "name the topics to read with --include",
	"disable-rack-aware":    "remove it, or place the replicas with --replica-assignment",
	"validate-regex":        "use Kafka's own tool; " + otherTools,
	"broker-logger":         "sluice has one log level; set it with --log-level on the node",
	"client-metrics":        "sluice does not collect client telemetry",
	"node-id":               "stop one node with kill",
	"process-role":          "stop one node with kill",
}

const otherTools = "Kafka's Java tools work with sluice, and are in the image apache/kafka and at https://kafka.apache.org/downloads"

// rareFlags are abbreviated only where no other flag fits, so --partition still
// means --partitions, as it did before Kafka added a longer one.
var rareFlags = []string{
	"partition-size-limit-per-response", "message-send-max-retries", "max-memory-bytes", "max-partition-memory-bytes", "metadata-expiry-ms",
	"request-timeout-ms", "retry-backoff-ms", "socket-buffer-size", "sync", "skip-message-on-error", "enable-systest-events",
	"bootstrap-controller",
}

// Rewrite turns the arguments of one of Kafka's tools into a form that pflag reads. As in
// jopt-simple and argparse4j, a flag has one dash or two, and may be abbreviated. The arguments
// of root's other commands stay as they are.
func Rewrite(root *cobra.Command, args []string, notes io.Writer) ([]string, error) {
	cmd, rest, _ := root.Find(args) // cobra reports an unknown command
	if !slices.Contains(Names, cmd.Name()) {
		return args, checkMissingTool(root, cmd, args)
	}
	if isFlag(args[0]) {
		args = append([]string{cmd.Name()}, rest...)
	}
	cmd.InitDefaultHelpFlag()
	cmd.InitDefaultVersionFlag()
	takesOperands := cmd.Use != cmd.Name()
	out := []string{args[0]}
	var strays []int
	for i := 1; i < len(args); i++ {
		switch word := args[i]; {
		case word == "--":
			return append(out, args[i:]...), checkStrays(out, strays, notes)
		case isFlag(word):
			flag, usedNext, err := rewriteFlag(cmd.Flags(), word, args[i+1:])
			if err != nil {
				return nil, fmt.Errorf("%s: %w", args[0], err)
			}
			if len(flag) == 0 {
				warn(notes, "%s is obsolete and has no effect", word)
			}
			if out = append(out, flag...); usedNext {
				i++
			}
		case takesOperands:
			out = append(out, word)
		case word == "kafka-cluster" && out[len(out)-1] == "--cluster": // the only name of that resource
		case strings.TrimSpace(word) != "":
			strays = append(strays, i)
		}
	}
	warnOfRepeatedFlags(cmd, out, notes)
	return out, checkStrays(out, strays, notes)
}

// checkMissingTool says where to get a tool of Kafka that is not built in. cobra reports a typo.
func checkMissingTool(root, found *cobra.Command, args []string) error {
	if found != root || len(args) == 0 || !strings.HasPrefix(args[0], "kafka-") || len(root.SuggestionsFor(toolName(args[0]))) > 0 {
		return nil
	}
	return fmt.Errorf("%q is not built in; %s", args[0], otherTools)
}

// checkStrays handles the words at positions, which belong to no flag. Kafka ignores them, and health
// checks rely on that. But one may be a mistyped flag that was to limit a deletion or a grant.
// The words are not quoted: one may be the rest of a password with a space in it.
func checkStrays(args []string, positions []int, notes io.Writer) error {
	if len(positions) > 0 && (args[0] == "kafka-delegation-tokens" || slices.ContainsFunc(args, isChangingAction)) {
		return fmt.Errorf("%s: argument %d belongs to no flag, so nothing was changed; check the dashes and quotes, and repeat a flag for each value",
			args[0], positions[0])
	}
	for _, position := range positions {
		_, _ = fmt.Fprintf(notes, "warning: argument %d belongs to no flag and is ignored, as in Kafka\n", position)
	}
	return nil
}

func isChangingAction(arg string) bool {
	name, _, _ := strings.Cut(arg, "=")
	return slices.Contains([]string{"--add", "--alter", "--delete", "--delete-offsets", "--remove", "--reset-offsets"}, name)
}

func isFlag(word string) bool { return len(word) > 1 && word[0] == '-' }

// rewriteFlag returns word as --name or --name=value, and whether the value is the first of rest.
func rewriteFlag(flags *pflag.FlagSet, word string, rest []string) (rewritten []string, usedNext bool, err error) {
	name, value, hasValue := strings.Cut(strings.TrimPrefix(word[1:], "-"), "=")
	if slices.Contains(obsolete, name) && flags.Lookup(name) == nil {
		return nil, false, nil
	}
	flag, err := findFlag(flags, strings.ReplaceAll(name, "_", "-"))
	if err != nil {
		return nil, false, err
	}
	if flag == nil {
		if short := flags.ShorthandLookup(word[1:2]); short != nil && short.NoOptDefVal == "" {
			return []string{word}, false, nil // such as -bkafka:9092
		}
		return []string{"--" + name}, false, nil // pflag reports it
	}
	switch {
	case hasValue:
	case len(rest) == 0, flag.NoOptDefVal == "true", flag.NoOptDefVal != "" && isFlag(rest[0]):
		return []string{"--" + flag.Name}, false, nil
	default:
		value, usedNext = rest[0], true
	}
	return []string{"--" + flag.Name + "=" + value}, usedNext, nil
}

// findFlag returns the flag that name stands for, or nil.
func findFlag(flags *pflag.FlagSet, name string) (*pflag.Flag, error) {
	flag := cmp.Or(flags.Lookup(name), flags.Lookup(synonyms[name]))
	if len(name) == 1 {
		flag = flags.ShorthandLookup(name)
	}
	if flag != nil {
		return flag, nil
	}
	if remedy, ok := remedies[name]; ok {
		return nil, fmt.Errorf("--%s is not supported: %s", name, remedy)
	}
	switch matches := abbreviated(flags, name); len(matches) {
	case 0:
		return nil, nil
	case 1:
		return flags.Lookup(matches[0]), nil
	default:
		return nil, fmt.Errorf("--%s is ambiguous: write one of --%s", name, strings.Join(matches, ", --"))
	}
}

// abbreviated returns the flags that begin with prefix.
func abbreviated(flags *pflag.FlagSet, prefix string) []string {
	matches := map[string]bool{}
	var rare []string
	flags.VisitAll(func(flag *pflag.Flag) {
		switch {
		case !strings.HasPrefix(flag.Name, prefix):
		case slices.Contains(rareFlags, flag.Name):
			rare = append(rare, flag.Name)
		default:
			matches[flag.Name] = true
		}
	})
	if len(matches) == 0 {
		for synonym, name := range synonyms {
			if strings.HasPrefix(synonym, prefix) && flags.Lookup(name) != nil {
				matches[name] = true
			}
		}
	}
	if len(matches) == 0 {
		return rare
	}
	return slices.Sorted(maps.Keys(matches))
}

// warnOfRepeatedFlags does not refuse as Kafka does, because scripts may rely on the last value being taken.
func warnOfRepeatedFlags(cmd *cobra.Command, args []string, notes io.Writer) {
	cmd.Flags().VisitAll(func(flag *pflag.Flag) {
		given := slices.DeleteFunc(slices.Clone(args), func(arg string) bool { return !strings.HasPrefix(arg, "--"+flag.Name+"=") })
		repeatable := slices.Contains([]string{"stringArray", "func", "boolfunc", "principal"}, flag.Value.Type())
		if len(slices.Compact(given)) > 1 && !repeatable {
			warn(notes, "%s uses only the last --%s", cmd.Name(), flag.Name)
		}
	})
}

// setNumber sets property from a flag. It ignores a bad value with a warning, so that a script goes on.
func setNumber(cmd *cobra.Command, broker *kafkaclient.BrokerFlags, flag, property string) {
	value := cmd.Flags().Lookup(flag).Value.String()
	if _, err := strconv.ParseUint(value, 10, 63); err != nil {
		want := "a number"
		if strings.HasSuffix(property, ".ms") {
			want = "milliseconds"
		}
		warn(cmd.ErrOrStderr(), "--%s %q is ignored: want %s", flag, value, want)
		return
	}
	broker.SetFromFlag(cmd, flag, property)
}

// withShorthands gives flags of cmd one-letter names. pflag indexes those only when a flag is added.
func withShorthands(cmd *cobra.Command, shorthands map[string]string) {
	flags := cmd.Flags()
	cmd.ResetFlags()
	flags.VisitAll(func(flag *pflag.Flag) {
		flag.Shorthand = shorthands[flag.Name]
		cmd.Flags().AddFlag(flag)
	})
}
