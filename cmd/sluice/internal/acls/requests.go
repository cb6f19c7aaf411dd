package acls

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// rulesPerRequest keeps a request under the broker's size limit with names of 1 KiB.
const rulesPerRequest = 64

// Create creates rules, and reports each to done, with the broker's refusal if there is one.
func Create(ctx context.Context, broker kmsg.Requestor, rules []Rule, done func(Rule, error)) error {
	for part := range slices.Chunk(rules, rulesPerRequest) {
		req := kmsg.NewPtrCreateACLsRequest()
		for _, r := range part {
			req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
				ResourceType: r.Type, ResourceName: r.Name, ResourcePatternType: r.Pattern,
				Principal: r.Principal, Host: r.Host, Operation: r.Operation, PermissionType: r.Permission,
			})
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return kafkaclient.Refusal("create ACLs", err, "")
		}
		for i, result := range resp.Results[:min(len(part), len(resp.Results))] {
			if code := result.ErrorCode; code == kerr.SecurityDisabled.Code || code == kerr.ClusterAuthorizationFailed.Code {
				return refusal("create ACLs", code, result.ErrorMessage) // the same for every rule
			}
			done(part[i], refusal(part[i].String(), result.ErrorCode, result.ErrorMessage))
		}
	}
	return nil
}

// Describe returns the rules that match any of the filters, sorted.
func Describe(ctx context.Context, broker kmsg.Requestor, filters []Rule) ([]Rule, error) {
	rules := []Rule{}
	for _, f := range filters {
		req := &kmsg.DescribeACLsRequest{
			ResourceType: f.Type, ResourceName: nullable.UnlessEmpty(f.Name), ResourcePatternType: f.Pattern,
			Principal: nullable.UnlessEmpty(f.Principal), Host: nullable.UnlessEmpty(f.Host), Operation: f.Operation, PermissionType: f.Permission,
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return nil, kafkaclient.Refusal("list ACLs", err, "")
		}
		if err := refusal("list ACLs", resp.ErrorCode, resp.ErrorMessage); err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				rules = append(rules, Rule{Resource{r.ResourceType, r.ResourceName, r.ResourcePatternType}, Entry{a.Principal, a.Host, a.Operation, a.PermissionType}})
			}
		}
	}
	return sorted(rules), nil
}

// Delete deletes the rules that match any of the filters, and returns them sorted, also with an error.
func Delete(ctx context.Context, broker kmsg.Requestor, filters []Rule) ([]Rule, error) {
	var rules []Rule
	for part := range slices.Chunk(filters, rulesPerRequest) {
		req := kmsg.NewPtrDeleteACLsRequest()
		for _, f := range part {
			req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
				ResourceType: f.Type, ResourceName: nullable.UnlessEmpty(f.Name), ResourcePatternType: f.Pattern,
				Principal: nullable.UnlessEmpty(f.Principal), Host: nullable.UnlessEmpty(f.Host), Operation: f.Operation, PermissionType: f.Permission,
			})
		}
		resp, err := req.RequestWith(ctx, broker)
		if err != nil {
			return sorted(rules), kafkaclient.Refusal("delete ACLs", err, "")
		}
		for _, result := range resp.Results {
			if failed := refusal("delete ACLs", result.ErrorCode, result.ErrorMessage); failed != nil {
				err = failed
			}
			for _, a := range result.MatchingACLs {
				if failed := refusal("delete ACLs", a.ErrorCode, a.ErrorMessage); failed != nil {
					err = failed
					continue
				}
				rules = append(rules, Rule{Resource{a.ResourceType, a.ResourceName, a.ResourcePatternType}, Entry{a.Principal, a.Host, a.Operation, a.PermissionType}})
			}
		}
		if err != nil {
			return sorted(rules), err
		}
	}
	return sorted(rules), nil
}

func refusal(what string, code int16, message *string) error {
	return kafkaclient.Refusal(what, kerr.ErrorForCode(code), nullable.OrEmpty(message))
}
