package acls

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ResourceFlags are the flags that name resources.
type ResourceFlags struct {
	Cluster bool
	named   []namedResources
}

type namedResources struct {
	flag  string
	typ   kmsg.ACLResourceType
	names *[]string
}

// WithResources adds --topic, --group, --transactional-id and --cluster to flags.
func WithResources(flags *pflag.FlagSet) *ResourceFlags {
	f := &ResourceFlags{}
	f.Add(flags, "topic", kmsg.ACLResourceTypeTopic, "topic, or * for all; repeatable")
	f.Add(flags, "group", kmsg.ACLResourceTypeGroup, "consumer or share group, or * for all; repeatable")
	f.Add(flags, "transactional-id", kmsg.ACLResourceTypeTransactionalId, "transactional id, or * for all; repeatable")
	flags.BoolVar(&f.Cluster, "cluster", false, "the cluster itself")
	return f
}

// Add adds a flag for a further type of resource.
func (f *ResourceFlags) Add(flags *pflag.FlagSet, flag string, t kmsg.ACLResourceType, usage string) {
	f.named = append(f.named, namedResources{flag, t, flags.StringArray(flag, nil, usage)})
}

// Resources returns what the flags name. An empty name, as from an unset shell variable,
// is an error: as a filter it would match everything.
func (f *ResourceFlags) Resources(pattern kmsg.ACLResourcePatternType) ([]Resource, error) {
	var all []Resource
	for _, n := range f.named {
		for _, name := range *n.names {
			if name = strings.TrimSpace(name); name == "" {
				return nil, fmt.Errorf("--%s is empty; give a name, or '*' for all", n.flag)
			}
			all = append(all, Resource{n.typ, name, pattern})
		}
	}
	if f.Cluster {
		all = append(all, Cluster)
	}
	return all, nil
}
