package kafkatools

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
)

// entities are what kafka-configs is about. The first name belongs to the first
// type, the second to the second; an empty one is the default of its type. Where
// names are missing all are meant.
type entities struct{ types, names []string }

func (e *entities) flags(f *pflag.FlagSet) {
	add := func(kind string, names ...string) {
		e.types, e.names = append(e.types, kind), append(e.names, names...)
	}
	f.Func("entity-type", "entity `type`: topics, brokers, groups, clients, users or ips; users and clients can be combined", func(s string) error {
		add(s)
		return nil
	})
	f.Func("entity-name", "entity `name`, such as a topic name, broker id or IP address", func(s string) error {
		e.names = append(e.names, s)
		return nil
	})
	f.BoolFunc("entity-default", "the default entity of the type, instead of --entity-name", func(string) error {
		e.names = append(e.names, "")
		return nil
	})
	for _, one := range []string{"topic", "broker", "group", "client", "user", "ip"} {
		f.Func(one, "short for --entity-type "+one+"s --entity-name `name`", func(s string) error {
			add(one+"s", s)
			return nil
		})
		if one == "topic" || one == "group" {
			continue
		}
		f.BoolFunc(one+"-defaults", "short for --entity-type "+one+"s --entity-default", func(string) error {
			add(one+"s", "")
			return nil
		})
	}
}

func (e *entities) check(action string) error {
	switch list := strings.Join(slices.Sorted(slices.Values(e.types)), " and "); list {
	case "topics", "groups":
		if slices.Contains(e.names, "") {
			return &cli.UsageError{Err: fmt.Errorf("--entity-default: %s have no default entity; only brokers, clients, users and ips do", list)}
		}
	case "brokers", "clients", "users", "ips", "clients and users":
	default:
		return &cli.UsageError{Err: fmt.Errorf("--entity-type %q: want topics, brokers, groups, clients, users or ips, or users and clients", list)}
	}
	if len(e.names) > len(e.types) || action == "alter" && len(e.names) < len(e.types) {
		return &cli.UsageError{Err: fmt.Errorf("kafka-configs --%s: want one --entity-name or --entity-default for each --entity-type", action)}
	}
	return nil
}

// areUsers reports whether the entities can have SCRAM credentials: users, but not the default.
func (e *entities) areUsers() bool {
	return slices.Equal(e.types, []string{"users"}) && !slices.Contains(e.names, "")
}

// String names the first entity, as kafka-configs.sh does when it has changed it.
func (e *entities) String() string {
	if e.names[0] == "" {
		return "default config for " + e.types[0] + " in the cluster"
	}
	return "config for " + strings.TrimSuffix(e.types[0], "s") + " " + e.names[0]
}
