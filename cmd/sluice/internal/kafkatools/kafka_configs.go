package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies/clientprops"
	known "github.com/sluicehq/sluice/topologies/configs"
)

func newKafkaConfigs() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-configs", "Describe and alter configs, quotas and SCRAM credentials, like kafka-configs.sh", `  sluice kafka-configs --bootstrap-server localhost:9092 --entity-type topics --describe
  sluice kafka-configs --topic orders --alter --add-config cleanup.policy=[compact,delete]`)
	broker.WithZooKeeper(cmd)
	broker.WithControllers(cmd)
	f := cmd.Flags()
	f.Bool("describe", false, "show configs or quotas")
	f.Bool("alter", false, "change configs or quotas")
	of := &entities{}
	of.flags(f)
	all := f.Bool("all", false, "with --describe: include defaults and inherited configs")
	add := f.String("add-config", "", "configs to set: k1=v1,k2=[v1,v2]; for users also SCRAM-SHA-256=[password=...]")
	file := f.String("add-config-file", "", "properties file of configs to set")
	remove := f.String("delete-config", "", "configs to remove: k1,k2")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		action, err := oneAction(cmd, "describe", "alter")
		if err != nil {
			return err
		}
		if err := of.check(action); err != nil {
			return err
		}
		added, err := configsToAdd(*add, *file)
		if err != nil {
			return err
		}
		removed := splitConfigs(*remove)
		if action == "alter" && len(added)+len(removed) == 0 {
			return &cli.UsageError{Err: fmt.Errorf("kafka-configs --alter: want --add-config, --add-config-file or --delete-config")}
		}
		credentials, err := readSCRAMChanges(of, added, removed)
		if err != nil {
			return err
		}
		// Start scripts store users this way before the broker runs, so a long wait would only delay it.
		beforeStart := credentials != nil && f.Changed("zookeeper")
		if beforeStart {
			broker.SetDefault("default.api.timeout.ms", "5000")
		}
		err = broker.Sent(cmd, func(ctx context.Context, to kmsg.Requestor) error {
			cl, isBroker := to.(*kgo.Client)
			k := configs{cl: to, kind: of.types[0], out: cmd.OutOrStdout()}
			_, quotas := quotaTypes[k.kind]
			switch {
			case quotas && !isBroker: // as with Kafka's tool
				return fmt.Errorf("quotas and credentials: %w", kafkaclient.ErrNeedsBroker)
			case action == "describe" && quotas:
				if err := describeQuotas(ctx, kadm.NewClient(cl), k.out, of); err != nil || !of.areUsers() {
					return err
				}
				return describeSCRAM(ctx, kadm.NewClient(cl), k.out, of.names)
			case action == "describe":
				return k.describe(ctx, of.names, *all)
			case credentials != nil:
				err = credentials.apply(ctx, kadm.NewClient(cl), of.names[0])
			case quotas:
				err = alterQuotas(ctx, kadm.NewClient(cl), of, added, removed)
			default:
				change := kafkaadmin.ConfigChange{Kind: k.resource(), Set: added, Unset: removed}
				if k.kind == "topics" {
					change.CheckName = known.Topic.CheckName
				}
				err = kafkaadmin.FirstError(kafkaadmin.AlterConfigs(ctx, to, change, of.names[0]))
				err = configsRefusal("alter configs", cmp.Or(of.names[0], "the default"), err)
			}
			if err == nil {
				fmt.Fprintf(k.out, "Completed updating %s.\n", terminal.Escape(of.String()))
				kafkaclient.WarnNoEffect(cmd.ErrOrStderr(), k.kind, added)
			}
			return err
		})
		if err != nil && beforeStart {
			return fmt.Errorf("%w\nto store users before the first start, run sluice user create --initial-users FILE and set SLUICE_INITIAL_USERS=FILE", err)
		}
		return err
	}
	return cmd
}

// configsToAdd reads --add-config, or the file in its place.
func configsToAdd(list, file string) (map[string]*string, error) {
	if file == "" {
		pairs, err := kafkaclient.Pairs("add-config", splitConfigs(list))
		if err != nil && strings.Contains(list, "password=") { // the error would quote a piece of it
			err = &cli.UsageError{Err: errors.New("--add-config: want name=value,...; a password cannot hold brackets here, use sluice user")}
		}
		return pairs, err
	}
	if list != "" {
		return nil, &cli.UsageError{Err: fmt.Errorf("kafka-configs: --add-config and --add-config-file cannot be used together")}
	}
	settings, err := clientprops.ReadFile(file, "")
	if err != nil {
		return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	m := map[string]*string{}
	for _, s := range settings {
		m[s.Name] = &s.Value
	}
	return m, nil
}

// splitConfigs splits at the commas outside of brackets.
func splitConfigs(s string) (out []string) {
	depth, from := 0, 0
	for i := 0; i <= len(s); i++ {
		switch {
		case i == len(s) || s[i] == ',' && depth == 0:
			if one := strings.TrimSpace(s[from:i]); one != "" {
				out = append(out, one)
			}
			from = i + 1
		case s[i] == '[':
			depth++
		case s[i] == ']':
			depth--
		}
	}
	return out
}

// configs asks about one kind of entity.
type configs struct {
	cl   kmsg.Requestor
	kind string
	out  io.Writer
}

func (k configs) resource() kmsg.ConfigResourceType {
	return map[string]kmsg.ConfigResourceType{"topics": kmsg.ConfigResourceTypeTopic, "brokers": kmsg.ConfigResourceTypeBroker,
		"groups": kmsg.ConfigResourceTypeGroupConfig}[k.kind]
}

// own is the source of configs that were set for the entity itself.
func (k configs) own(name string) kmsg.ConfigSource {
	switch {
	case k.kind == "topics":
		return kmsg.ConfigSourceDynamicTopicConfig
	case k.kind == "groups":
		return kmsg.ConfigSourceGroupConfig
	case name == "":
		return kmsg.ConfigSourceDynamicDefaultBrokerConfig
	}
	return kmsg.ConfigSourceDynamicBrokerConfig
}

// everyone is all entities of the kind.
func (k configs) everyone(ctx context.Context) (names []string, err error) {
	cl, isBroker := k.cl.(*kgo.Client)
	if !isBroker {
		return nil, fmt.Errorf("list %s: %w, or name one with --entity-name", k.kind, kafkaclient.ErrNeedsBroker)
	}
	c := kadm.NewClient(cl)
	switch k.kind {
	case "topics":
		found, err := kafkaadmin.ListTopics(ctx, c)
		return found.Names(), kafkaclient.Worded(err)
	case "brokers":
		found, err := c.ListBrokers(ctx)
		for _, id := range found.NodeIDs() {
			names = append(names, strconv.Itoa(int(id)))
		}
		return append(names, ""), kafkaclient.Refusal("list brokers", err, "")
	}
	found, err := kafkaadmin.ListGroups(ctx, cl)
	if err != nil {
		return nil, kafkaclient.Worded(err)
	}
	for _, g := range found {
		names = append(names, g.Group)
	}
	// A group may have configs before it has members.
	with, err := c.ListConfigResources(ctx, kmsg.ConfigResourceTypeGroupConfig)
	for _, r := range with.Resources {
		names = append(names, r.Name)
	}
	slices.Sort(names)
	return slices.Compact(names), kafkaclient.Refusal("list groups with configs", err, "")
}

func (k configs) describe(ctx context.Context, names []string, all bool) (err error) {
	if len(names) == 0 {
		if names, err = k.everyone(ctx); err != nil {
			return err
		}
	}
	for _, name := range names {
		if err := k.describeOne(ctx, name, all); err != nil {
			return err
		}
	}
	return nil
}

func (k configs) describeOne(ctx context.Context, name string, all bool) error {
	described, err := kafkaadmin.DescribeConfigs(ctx, k.cl, k.resource(), name)
	if err != nil {
		return configsRefusal("describe configs", name, err)
	}
	which := "Dynamic"
	if all {
		which = "All"
	}
	if name == "" {
		fmt.Fprintf(k.out, "Default configs for %s in the cluster are:\n", k.kind)
	} else {
		fmt.Fprintf(k.out, "%s configs for %s %s are:\n", which, strings.TrimSuffix(k.kind, "s"), terminal.Escape(name))
	}
	for _, c := range described {
		if !all && c.Source != k.own(name) {
			continue
		}
		var synonyms []string
		for _, s := range c.ConfigSynonyms {
			synonyms = append(synonyms, fmt.Sprintf("%s:%s=%s", sourceName(s.Source), s.Name, nullable.OrEmpty(s.Value)))
		}
		fmt.Fprintf(k.out, "  %s=%s sensitive=%s synonyms={%s}\n", c.Name, terminal.Escape(nullable.OrEmpty(c.Value)), strconv.FormatBool(c.IsSensitive),
			terminal.Escape(strings.Join(synonyms, ", ")))
	}
	return nil
}

// sourceName is a source as kafka-configs.sh prints it.
func sourceName(s kmsg.ConfigSource) string {
	if s == kmsg.ConfigSourceGroupConfig {
		return "DYNAMIC_GROUP_CONFIG"
	}
	return s.String()
}

// configsRefusal names the entity only if the broker has refused: a failed connection is not its fault.
func configsRefusal(what, name string, err error) error {
	if _, refused := errors.AsType[*kafkaadmin.RefusedError](err); refused {
		what += " of " + name
	}
	return kafkaclient.Refusal(what, err, "")
}
