// Package acls does the work of sluice acl and kafka-acls, as an ordinary Kafka client.
package acls

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

// Resource is a resource pattern. In a filter, an empty Name matches every name.
type Resource struct {
	Type    kmsg.ACLResourceType        `json:"type"`
	Name    string                      `json:"name"`
	Pattern kmsg.ACLResourcePatternType `json:"pattern"`
}

// Entry is who may, or may not, do what. In a filter, an empty string matches everything.
type Entry struct {
	Principal  string                 `json:"principal"`
	Host       string                 `json:"host"`
	Operation  kmsg.ACLOperation      `json:"operation"`
	Permission kmsg.ACLPermissionType `json:"permission"`
}

// Rule is one ACL, or a filter for ACLs.
type Rule struct {
	Resource
	Entry
}

// Filters that match everything.
var (
	AnyResource = Resource{Type: kmsg.ACLResourceTypeAny, Pattern: kmsg.ACLResourcePatternTypeAny}
	AnyEntry    = Entry{Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny}
)

// Cluster is the one resource of its type.
var Cluster = Resource{kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLResourcePatternTypeLiteral}

// String is the rule in one line: allow User:alice read on topic orders.
func (r Rule) String() string {
	text := fmt.Sprintf("%s %s %s on %s", Word(r.Permission), r.Principal, Word(r.Operation), r.describe())
	if r.Host != "*" {
		text += " from " + r.Host
	}
	return text
}

func (r Resource) describe() string {
	switch {
	case r.Type == kmsg.ACLResourceTypeCluster:
		return "the cluster"
	case r.Pattern == kmsg.ACLResourcePatternTypePrefixed:
		return "every " + Word(r.Type) + " with prefix " + r.Name
	case r.Name == "*":
		return "every " + Word(r.Type)
	}
	return Word(r.Type) + " " + r.Name
}

// Word spells one of Kafka's constants as sluice acl takes it: describe-configs.
func Word(constant fmt.Stringer) string {
	return strings.ReplaceAll(strings.ToLower(constant.String()), "_", "-")
}

func compare(a, b Rule) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Principal, b.Principal),
		cmp.Compare(a.Permission, b.Permission), cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Host, b.Host))
}

// sorted orders rules by resource and drops duplicates.
func sorted(rules []Rule) []Rule {
	slices.SortFunc(rules, compare)
	return slices.Compact(rules)
}

var hasType = regexp.MustCompile(`^[A-Za-z]+:`)

// Principal completes a bare name to User:NAME.
func Principal(name string) string {
	if hasType.MatchString(name) {
		return name
	}
	return "User:" + name
}

// CheckOperation returns an error if op means nothing for a type of resource.
func CheckOperation(t kmsg.ACLResourceType, op kmsg.ACLOperation) error {
	if op == kmsg.ACLOperationAll || slices.Contains(kafkaadmin.ACLOperations(t), op) {
		return nil
	}
	var words []string
	for _, valid := range kafkaadmin.ACLOperations(t) {
		words = append(words, Word(valid))
	}
	return fmt.Errorf("%s is not an operation on a %s; use %s or all", Word(op), Word(t), strings.Join(words, ", "))
}

// ParseOperations reads names such as Read, describe-configs and DESCRIBE_CONFIGS.
func ParseOperations(names []string) ([]kmsg.ACLOperation, error) {
	var ops []kmsg.ACLOperation
	for _, name := range names {
		op, err := kmsg.ParseACLOperation(name)
		if err != nil || op < kmsg.ACLOperationAll {
			return nil, fmt.Errorf("unknown operation %q; use read, write, create, delete, alter, describe, describe-configs, "+
				"alter-configs, cluster-action, idempotent-write or all", name)
		}
		ops = append(ops, op)
	}
	return ops, nil
}

// Combine returns a rule for each resource, operation and host, with who's principal and permission.
func Combine(resources []Resource, who Entry, ops []kmsg.ACLOperation, hosts []string) []Rule {
	var rules []Rule
	for _, r := range resources {
		for _, who.Operation = range ops {
			for _, who.Host = range hosts {
				rules = append(rules, Rule{r, who})
			}
		}
	}
	return rules
}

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
