package access

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// ResourceType is a type of resource with the operations that it has, besides ALL.
type ResourceType struct {
	Type       string   `json:"type"`
	Operations []string `json:"operations"`
}

// ACLList is a page of the cluster's ACLs.
type ACLList struct {
	paging.Page[admin.ACL]
	Authorizer    bool           `json:"authorizer"`
	ResourceTypes []ResourceType `json:"resourceTypes"`
}

// ACLOrders sort ACLs.
var ACLOrders = paging.Orders[admin.ACL]{
	"resource":  func(a, b admin.ACL) int { return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name)) },
	"principal": func(a, b admin.ACL) int { return cmp.Compare(a.Principal, b.Principal) },
}

// resourceTypes are those that a request can name.
func resourceTypes() (types []ResourceType) {
	for _, t := range []acl.ResourceType{acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID} {
		types = append(types, ResourceType{t.String(), operationNames(t)})
	}
	return types
}

func operationNames(t acl.ResourceType) (names []string) {
	for _, op := range kafkaadmin.ACLOperations(t) {
		names = append(names, op.String())
	}
	return names
}

// ACLs returns q's page of the ACLs for one type of resource, or for all if that is "".
func ACLs(ctx context.Context, c *kgo.Client, q paging.Query, resourceType string) (ACLList, error) {
	req := kmsg.DescribeACLsRequest{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}
	if resourceType != "" {
		var err error
		if req.ResourceType, err = kmsg.ParseACLResourceType(resourceType); err != nil {
			return ACLList{}, localclient.Invalid("type=%.32q: want TOPIC, GROUP, CLUSTER or TRANSACTIONAL_ID", resourceType)
		}
	}
	resp, err := req.RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return ACLList{}, fmt.Errorf("list ACLs: %w", err)
	}
	authorizer := resp.ErrorCode != kerr.SecurityDisabled.Code
	if authorizer && resp.ErrorCode != 0 {
		return ACLList{}, explainCode("list ACLs", resp.ErrorCode, resp.ErrorMessage, "Describe")
	}
	var all []admin.ACL
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			all = append(all, admin.ACL{
				Type: r.ResourceType.String(), Name: r.ResourceName, Pattern: r.ResourcePatternType.String(),
				Principal: a.Principal, Host: a.Host, Operation: a.Operation.String(), Permission: a.PermissionType.String(),
			})
		}
	}
	page := paging.Select(all, q, func(a admin.ACL) bool { return q.Matches(a.Principal, a.Name, a.Host, a.Operation, a.Permission) }, ACLOrders)
	return ACLList{page, authorizer, resourceTypes()}, nil
}

// ruleOf refuses what Kafka would take for a filter, so that a request concerns one ACL.
func ruleOf(a admin.ACL) (acl.Rule, error) {
	r := acl.Rule{Name: a.Name, Principal: a.Principal, Host: a.Host}
	var errs [4]error
	r.Type, errs[0] = kmsg.ParseACLResourceType(a.Type)
	r.Pattern, errs[1] = kmsg.ParseACLResourcePatternType(a.Pattern)
	r.Operation, errs[2] = kmsg.ParseACLOperation(a.Operation)
	r.Permission, errs[3] = kmsg.ParseACLPermissionType(a.Permission)
	if errors.Join(errs[:]...) != nil {
		return r, localclient.Invalid(`want type, pattern, operation and permission with Kafka's names, as in "TOPIC", "LITERAL", "READ" and "ALLOW"`)
	}
	if err := r.Check(); err != nil {
		return r, localclient.Invalid("%v", err)
	}
	return r, nil
}

// checkEffect refuses a rule that Kafka would store, and that could never apply.
func checkEffect(r acl.Rule) error {
	_, notAddress := netip.ParseAddr(r.Host)
	switch {
	case r.Operation != kmsg.ACLOperationAll && !slices.Contains(kafkaadmin.ACLOperations(r.Type), r.Operation):
		return localclient.Invalid("%s is not an operation on a %s; use %s or ALL", r.Operation, r.Type, strings.Join(operationNames(r.Type), ", "))
	case notAddress != nil && r.Host != "*" && !strings.Contains(r.Host, "/"):
		return localclient.Invalid("host %q: want an IP address, a network such as 10.0.0.0/8, or *; names are not resolved", r.Host)
	}
	return nil
}

// CreateACL adds an ACL. One that exists stays as it is.
func CreateACL(ctx context.Context, c *kgo.Client, a admin.ACL) error {
	r, err := ruleOf(a)
	if err := cmp.Or(err, checkEffect(r)); err != nil {
		return err
	}
	req := kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: r.Type, ResourceName: r.Name, ResourcePatternType: r.Pattern,
		Principal: r.Principal, Host: r.Host, Operation: r.Operation, PermissionType: r.Permission,
	}}}
	resp, err := req.RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return fmt.Errorf("add the ACL: %w", err)
	}
	return explainCode("add the ACL", resp.Results[0].ErrorCode, resp.Results[0].ErrorMessage, "Alter")
}

// DeleteACL removes exactly this ACL.
func DeleteACL(ctx context.Context, c *kgo.Client, a admin.ACL) error {
	r, err := ruleOf(a)
	if err != nil {
		return err
	}
	req := kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: r.Type, ResourceName: &r.Name, ResourcePatternType: r.Pattern,
		Principal: &r.Principal, Host: &r.Host, Operation: r.Operation, PermissionType: r.Permission,
	}}}
	resp, err := req.RequestWith(ctx, c.SeedBrokers()[0])
	if err != nil {
		return fmt.Errorf("remove the ACL: %w", err)
	}
	result := resp.Results[0]
	if result.ErrorCode == 0 && len(result.MatchingACLs) == 0 {
		return localclient.Invalid("there is no such ACL; it may have been removed already")
	}
	return explainCode("remove the ACL", result.ErrorCode, result.ErrorMessage, "Alter")
}
