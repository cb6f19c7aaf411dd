package acl

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Filter selects ACLs, as in DescribeAcls and DeleteAcls. A nil string, and the value ANY,
// match everything.
type Filter struct {
	Type       ResourceType
	Name       *string
	Pattern    kmsg.ACLResourcePatternType // MATCH: every pattern that applies to Name
	Principal  *string
	Host       *string
	Operation  Operation
	Permission kmsg.ACLPermissionType
}

// Valid reports whether the filter has only values that Kafka defines.
func (f Filter) Valid() bool {
	const lastOperation = 15 // TWO_PHASE_COMMIT
	return f.Type >= kmsg.ACLResourceTypeAny && f.Type <= kmsg.ACLResourceTypeUser &&
		f.Pattern >= kmsg.ACLResourcePatternTypeAny && f.Pattern <= kmsg.ACLResourcePatternTypePrefixed &&
		f.Operation >= kmsg.ACLOperationAny && f.Operation <= lastOperation &&
		f.Permission >= kmsg.ACLPermissionTypeAny && f.Permission <= kmsg.ACLPermissionTypeAllow
}

// Select returns the rules that match, in their order.
func (f Filter) Select(rules []Rule) []Rule {
	var found []Rule
	for _, r := range rules {
		if f.matchesResource(r) && (f.Principal == nil || *f.Principal == r.Principal) && (f.Host == nil || *f.Host == r.Host) &&
			(f.Operation == kmsg.ACLOperationAny || f.Operation == r.Operation) &&
			(f.Permission == kmsg.ACLPermissionTypeAny || f.Permission == r.Permission) {
			found = append(found, r)
		}
	}
	return found
}

func (f Filter) matchesResource(r Rule) bool {
	switch {
	case f.Type != kmsg.ACLResourceTypeAny && f.Type != r.Type:
		return false
	case f.Pattern != kmsg.ACLResourcePatternTypeMatch:
		return (f.Pattern == kmsg.ACLResourcePatternTypeAny || f.Pattern == r.Pattern) && (f.Name == nil || *f.Name == r.Name)
	case f.Name == nil:
		return true
	case r.Pattern == kmsg.ACLResourcePatternTypePrefixed:
		return strings.HasPrefix(*f.Name, r.Name)
	}
	return r.Name == *f.Name || r.Name == wildcard
}
