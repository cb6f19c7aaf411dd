package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// maxACLsDeleted bounds one DeleteAcls request, as in Kafka.
const maxACLsDeleted = 10_000

var (
	errNoAuthorizer = &controller.Refusal{Code: kerr.SecurityDisabled,
		Why: "No Authorizer is configured on the broker; start the node with --acls, or with authorizer.class.name"}
	errACLFilter = &controller.Refusal{Code: kerr.InvalidRequest,
		Why: "the ACL filter has an unknown resource type, pattern type, operation or permission type"}
	errEmptyHost = &controller.Refusal{Code: kerr.InvalidRequest, Why: "the ACL's host is empty, and would match no client: use * for all hosts"}
)

// DescribeAcls (29): the ACLs that match a filter, grouped by resource pattern.
func (h *securityHandler) describeACLs(r *request) {
	req := r.body.(*kmsg.DescribeACLsRequest)
	resp := kmsg.NewPtrDescribeACLsResponse()
	filter := acl.Filter{
		Type: req.ResourceType, Name: req.ResourceName, Pattern: req.ResourcePatternType,
		Principal: req.Principal, Host: req.Host, Operation: req.Operation, Permission: req.PermissionType,
	}
	switch {
	case !h.hasACLs:
		resp.ErrorCode, resp.ErrorMessage = codeOf(errNoAuthorizer), explain(errNoAuthorizer)
	case !filter.Valid():
		resp.ErrorCode, resp.ErrorMessage = codeOf(errACLFilter), explain(errACLFilter)
	default:
		resp.Resources = describedACLs(filter.Select(h.image().ACLs().All()))
	}
	r.answer(resp)
}

// describedACLs groups rules that are sorted by resource.
func describedACLs(rules []acl.Rule) []kmsg.DescribeACLsResponseResource {
	var resources []kmsg.DescribeACLsResponseResource
	for i, a := range rules {
		if i == 0 || a.Type != rules[i-1].Type || a.Name != rules[i-1].Name || a.Pattern != rules[i-1].Pattern {
			resources = append(resources, kmsg.DescribeACLsResponseResource{ResourceType: a.Type, ResourceName: a.Name, ResourcePatternType: a.Pattern})
		}
		last := &resources[len(resources)-1]
		last.ACLs = append(last.ACLs, kmsg.DescribeACLsResponseResourceACL{Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission})
	}
	return resources
}

// CreateAcls (30): each ACL has a result of its own.
func (h *securityHandler) createACLs(r *request) {
	req := r.body.(*kmsg.CreateACLsRequest)
	rules := make([]acl.Rule, len(req.Creations))
	for i, c := range req.Creations {
		rules[i] = acl.Rule{
			Type: c.ResourceType, Name: c.ResourceName, Pattern: c.ResourcePatternType,
			Principal: c.Principal, Host: c.Host, Operation: c.Operation, Permission: c.PermissionType,
		}
	}
	resp := kmsg.NewPtrCreateACLsResponse()
	for _, failed := range h.createValid(r, rules) {
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: codeOf(failed), ErrorMessage: explain(failed)})
	}
	r.answer(resp)
}

// createValid returns why each rule was not created. It checks them here, because JSON
// on the way to the controller would turn a name that is not UTF-8 into another name.
func (h *securityHandler) createValid(r *request, rules []acl.Rule) []error {
	if !h.hasACLs {
		return slices.Repeat([]error{errNoAuthorizer}, len(rules))
	}
	failed := make([]error, len(rules))
	var valid []acl.Rule
	var positions []int
	for i, a := range rules {
		if a.Host == "" && r.client.inProcess == nil { // a link copies those that Kafka took before 4.4
			failed[i] = errEmptyHost
		} else if failed[i] = a.Check(); failed[i] == nil {
			valid, positions = append(valid, a), append(positions, i)
		}
	}
	ctx, cancel := context.WithTimeout(r.whileConnected(), changeMax)
	defer cancel()
	results, err := h.catalog.Controller().AlterACLs(ctx, controller.AlterACLs{Create: valid})
	for n, i := range positions {
		failed[i] = resultOf(results, err, n)
	}
	return failed
}

// DeleteAcls (31): deletes what the filters match, all of it or nothing, and lists it by filter.
func (h *securityHandler) deleteACLs(r *request) {
	req := r.body.(*kmsg.DeleteACLsRequest)
	filters := make([]acl.Filter, len(req.Filters))
	for i, f := range req.Filters {
		filters[i] = acl.Filter{
			Type: f.ResourceType, Name: f.ResourceName, Pattern: f.ResourcePatternType,
			Principal: f.Principal, Host: f.Host, Operation: f.Operation, Permission: f.PermissionType,
		}
	}
	deleted, err := h.deleteMatching(r.whileConnected(), filters)
	resp := kmsg.NewPtrDeleteACLsResponse()
	resp.Results = make([]kmsg.DeleteACLsResponseResult, len(filters))
	for i := range resp.Results {
		to, failed := &resp.Results[i], err
		if failed == nil && !filters[i].Valid() {
			failed = errACLFilter
		}
		if to.ErrorCode, to.ErrorMessage = codeOf(failed), explain(failed); failed != nil {
			continue
		}
		for _, a := range deleted[i] {
			to.MatchingACLs = append(to.MatchingACLs, kmsg.DeleteACLsResponseResultMatchingACL{
				ResourceType: a.Type, ResourceName: a.Name, ResourcePatternType: a.Pattern,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.Permission,
			})
		}
	}
	r.answer(resp)
}

// deleteMatching returns what it deleted for each filter. The controller gets the ACLs
// themselves, so a retry after a failover cannot delete more than the answer lists.
func (h *securityHandler) deleteMatching(ctx context.Context, filters []acl.Filter) ([][]acl.Rule, error) {
	if !h.hasACLs {
		return nil, errNoAuthorizer
	}
	ctx, cancel := context.WithTimeout(ctx, changeMax)
	defer cancel()
	if err := h.catalog.Controller().CatchUp(ctx); err != nil { // with ACLs just created through another node
		return nil, err
	}
	existing := h.image().ACLs().All()
	matched := make([][]acl.Rule, len(filters))
	var all []acl.Rule
	for i, f := range filters {
		if f.Valid() {
			matched[i] = f.Select(existing)
		}
		if all = append(all, matched[i]...); len(all) > maxACLsDeleted {
			return nil, &controller.Refusal{Code: kerr.InvalidRequest, Why: fmt.Sprintf("the filters match more than %d ACLs; delete them in several requests", maxACLsDeleted)}
		}
	}
	_, err := h.catalog.Controller().AlterACLs(ctx, controller.AlterACLs{Delete: all})
	return matched, err
}
