// Package kafkatools implements Kafka's own command line tools, such as kafka-topics.sh,
// with their flags and output formats.
package kafkatools

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
)

// Names are Kafka's own spellings that sluice understands, as commands and
// as names under which its binary is called.
var Names = []string{
	"kafka-topics", "kafka-console-producer", "kafka-console-consumer", "kafka-consumer-groups", "kafka-configs", "kafka-get-offsets",
	"kafka-acls", "kafka-broker-api-versions", "kafka-delegation-tokens",
	"kafka-cluster", "kafka-metadata-quorum", serverStart, "kafka-server-stop", "cub", "dub", "ub",
}

// CalledAs turns the name under which the binary was called into its first
// argument: kafka-topics.sh --list is sluice kafka-topics --list, and flume-ng
// agent … is sluice agent ….
func CalledAs(name string, args []string) []string {
	name = toolName(name)
	if slices.Contains(Names, name) {
		return append([]string{name}, args...)
	}
	if name != "flume-ng" {
		return args
	}
	if len(args) > 0 && args[0] == "help" || len(args) == 0 {
		return []string{"agent", "--help"}
	}
	return args
}

func toolName(path string) string {
	return strings.TrimSuffix(strings.TrimSuffix(filepath.Base(path), ".exe"), ".sh")
}

// Commands are the tools of Names, except kafka-server-start, which runs a node. --version prints version.
func Commands(version string) []*cobra.Command {
	all := []*cobra.Command{
		newKafkaTopics(), newKafkaConsoleProducer(), newKafkaConsoleConsumer(),
		newKafkaConsumerGroups(), newKafkaConfigs(), newKafkaGetOffsets(), newKafkaACLs(), newKafkaBrokerAPIVersions(),
		newKafkaDelegationTokens(), newKafkaCluster(), newKafkaMetadataQuorum(), newKafkaServerStop(), newCub(),
	}
	for _, cmd := range all {
		reportUnusedFlags(cmd)
		cmd.Version = version
		cmd.SetVersionTemplate("sluice {{.Version}}\n")
	}
	return all
}

// kafkaCommand is a command under one of Kafka's names, with the flags all of
// them have.
func kafkaCommand(use, short, example string) (*cobra.Command, *kafkaclient.BrokerFlags) {
	cmd := &cobra.Command{Use: use, Short: short, Example: example, Args: cobra.NoArgs}
	broker := kafkaclient.WithBroker(cmd)
	broker.Waits = true
	return cmd, broker
}

// oneAction checks that exactly one of the flags is given, as Kafka does.
func oneAction(cmd *cobra.Command, names ...string) (string, error) {
	var given []string
	for _, n := range names {
		if cmd.Flags().Changed(n) {
			given = append(given, n)
		}
	}
	if len(given) != 1 {
		return "", &cli.UsageError{Err: fmt.Errorf("%s: want exactly one of --%s", cmd.Name(), strings.Join(names, ", --"))}
	}
	return given[0], nil
}

// Link makes path point to self.
func Link(self, path string, force bool) error {
	info, err := os.Lstat(path)
	switch {
	case err == nil && info.Mode()&os.ModeSymlink == 0:
		return fmt.Errorf("%s exists and is not a symlink; move it away first", path)
	case err == nil:
		if now, _ := os.Readlink(path); now == self {
			return nil
		} else if !force {
			return fmt.Errorf("%s points to %s; replace it with --force", path, now)
		}
		if err := os.Remove(path); err != nil {
			return err
		}
	case !os.IsNotExist(err):
		return err
	}
	return os.Symlink(self, path)
}
