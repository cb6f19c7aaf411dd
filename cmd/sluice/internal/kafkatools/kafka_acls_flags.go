package kafkatools

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/acls"
)

// aclFlags are the flags of kafka-acls.
type aclFlags struct {
	resources                             *acls.ResourceFlags
	pattern                               string
	allowed, denied                       aclSubjects
	operations, listed                    []string
	producer, consumer, idempotent, force bool
}

type aclSubjects struct{ principals, hosts []string }

func withACLFlags(cmd *cobra.Command) *aclFlags {
	f := cmd.Flags()
	a := &aclFlags{resources: acls.WithResources(f)}
	a.resources.Add(f, "delegation-token", kmsg.ACLResourceTypeDelegationToken, "delegation token id")
	a.resources.Add(f, "user-principal", kmsg.ACLResourceTypeUser, "owner of delegation tokens, as User:NAME")
	f.Bool("add", false, "add ACLs")
	f.Bool("remove", false, "remove ACLs")
	f.Bool("list", false, "list ACLs")
	f.StringVar(&a.pattern, "resource-pattern-type", "literal", "literal or prefixed; with --list and --remove also any or match")
	f.StringArrayVar(&a.operations, "operation", nil, "Read, Write, Describe, ...; repeatable (default All)")
	f.StringArrayVar(&a.allowed.principals, "allow-principal", nil, "User:NAME to allow; repeatable")
	f.StringArrayVar(&a.denied.principals, "deny-principal", nil, "User:NAME to deny; repeatable")
	f.StringArrayVar(&a.allowed.hosts, "allow-host", nil, "address of the allowed principals; repeatable (default *)")
	f.StringArrayVar(&a.denied.hosts, "deny-host", nil, "address of the denied principals; repeatable (default *)")
	f.StringArrayVar(&a.listed, "principal", nil, "with --list: only this principal; repeatable")
	f.BoolVar(&a.producer, "producer", false, "Write, Describe and Create on the topics; Write and Describe on the transactional ids")
	f.BoolVar(&a.consumer, "consumer", false, "Read and Describe on the topics; Read on the groups")
	f.BoolVar(&a.idempotent, "idempotent", false, "with --producer: IdempotentWrite on the cluster")
	f.BoolVar(&a.force, "force", false, "do not ask before removing")
	return a
}

// rules returns the ACLs to add, or the filters to list or remove by.
func (a *aclFlags) rules(action string) ([]acls.Rule, error) {
	pattern, err := kmsg.ParseACLResourcePatternType(a.pattern)
	specific := pattern == kmsg.ACLResourcePatternTypeLiteral || pattern == kmsg.ACLResourcePatternTypePrefixed
	if err != nil || action == "add" && !specific {
		return nil, fmt.Errorf("--resource-pattern-type %s: use literal or prefixed; --list and --remove also take any and match", a.pattern)
	}
	a.resources.Cluster = a.resources.Cluster || a.idempotent
	resources, err := a.resources.Resources(pattern)
	if err == nil {
		err = a.check(action, resources)
	}
	if err != nil {
		return nil, err
	}
	if len(resources) == 0 {
		resources = []acls.Resource{acls.AnyResource}
	}
	var rules []acls.Rule
	for _, r := range resources {
		ops, err := a.operationsOn(r.Type)
		if err != nil {
			return nil, err
		}
		if len(a.allowed.principals)+len(a.denied.principals) == 0 {
			rules = append(rules, acls.Rule{Resource: r, Entry: acls.AnyEntry})
		}
		rules = slices.Concat(rules, a.allowed.rules(r, kmsg.ACLPermissionTypeAllow, ops), a.denied.rules(r, kmsg.ACLPermissionTypeDeny, ops))
	}
	return rules, nil
}

func (a *aclFlags) check(action string, resources []acls.Resource) error {
	has := func(t kmsg.ACLResourceType) bool {
		return slices.ContainsFunc(resources, func(r acls.Resource) bool { return r.Type == t })
	}
	principals, hosts := slices.Concat(a.allowed.principals, a.denied.principals), slices.Concat(a.allowed.hosts, a.denied.hosts)
	for _, p := range slices.Concat(principals, a.listed) {
		if !strings.Contains(p, ":") {
			return fmt.Errorf("the principal %q has no type: write User:NAME", p)
		}
	}
	role := a.producer || a.consumer
	switch {
	case slices.ContainsFunc(hosts, func(h string) bool { return strings.TrimSpace(h) == "" }):
		return errors.New("--allow-host or --deny-host is empty")
	case action == "list" && (role || len(principals)+len(hosts) > 0):
		return errors.New("--list takes resources and --principal only")
	case action != "list" && len(a.listed) > 0:
		return errors.New("--principal is for --list; use --allow-principal or --deny-principal")
	case action != "list" && len(resources) == 0:
		return errors.New("name a resource with --topic, --group, --transactional-id or --cluster")
	case action == "add" && len(principals) == 0:
		return errors.New("--add needs --allow-principal or --deny-principal")
	case role && len(a.operations)+len(a.denied.principals)+len(a.denied.hosts) > 0:
		return errors.New("--producer and --consumer cannot be used with --operation, --deny-principal or --deny-host")
	case role && !has(kmsg.ACLResourceTypeTopic):
		return errors.New("--producer and --consumer need --topic")
	case a.consumer && !has(kmsg.ACLResourceTypeGroup):
		return errors.New("--consumer needs --group")
	case a.idempotent && !a.producer:
		return errors.New("--idempotent needs --producer")
	case a.consumer && !a.producer && (has(kmsg.ACLResourceTypeCluster) || has(kmsg.ACLResourceTypeTransactionalId)):
		return errors.New("--consumer cannot be used with --cluster or --transactional-id")
	}
	return nil
}

// operationsOn returns what the flags grant on a type of resource.
func (a *aclFlags) operationsOn(t kmsg.ACLResourceType) ([]kmsg.ACLOperation, error) {
	names := a.operations
	for _, role := range []struct {
		given bool
		on    kmsg.ACLResourceType
		names []string
	}{
		{a.producer, kmsg.ACLResourceTypeTopic, []string{"Write", "Describe", "Create"}},
		{a.producer, kmsg.ACLResourceTypeTransactionalId, []string{"Write", "Describe"}},
		{a.idempotent, kmsg.ACLResourceTypeCluster, []string{"IdempotentWrite"}},
		{a.consumer, kmsg.ACLResourceTypeTopic, []string{"Read", "Describe"}},
		{a.consumer, kmsg.ACLResourceTypeGroup, []string{"Read"}},
		{!a.producer && !a.consumer && len(a.operations) == 0, t, []string{"All"}},
	} {
		if role.given && role.on == t {
			names = slices.Concat(names, role.names)
		}
	}
	ops, err := acls.ParseOperations(names)
	for _, op := range ops {
		if err == nil && t != kmsg.ACLResourceTypeAny {
			err = acls.CheckOperation(t, op)
		}
	}
	slices.Sort(ops)
	return slices.Compact(ops), err
}

func (s aclSubjects) rules(r acls.Resource, permission kmsg.ACLPermissionType, ops []kmsg.ACLOperation) (rules []acls.Rule) {
	hosts := s.hosts
	if len(hosts) == 0 {
		hosts = []string{"*"}
	}
	for _, p := range s.principals {
		rules = append(rules, acls.Combine([]acls.Resource{r}, acls.Entry{Principal: strings.TrimSpace(p), Permission: permission}, ops, hosts)...)
	}
	return rules
}
