// Package acl decides requests by Kafka's ACLs, as Kafka's StandardAuthorizer does.
package acl

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/internal/security"
)

// Kafka's model, with its numbers.
type (
	Operation    = kmsg.ACLOperation
	ResourceType = kmsg.ACLResourceType
	Rule         = controller.ACL
)

// The operations that requests need.
const (
	Read            = kmsg.ACLOperationRead
	Write           = kmsg.ACLOperationWrite
	Create          = kmsg.ACLOperationCreate
	Delete          = kmsg.ACLOperationDelete
	Alter           = kmsg.ACLOperationAlter
	Describe        = kmsg.ACLOperationDescribe
	ClusterAction   = kmsg.ACLOperationClusterAction
	DescribeConfigs = kmsg.ACLOperationDescribeConfigs
	AlterConfigs    = kmsg.ACLOperationAlterConfigs
	IdempotentWrite = kmsg.ACLOperationIdempotentWrite
	CreateTokens    = kmsg.ACLOperationCreateTokens
	DescribeTokens  = kmsg.ACLOperationDescribeTokens
)

// The resource types that requests name.
const (
	Topic           = kmsg.ACLResourceTypeTopic
	Group           = kmsg.ACLResourceTypeGroup
	Cluster         = kmsg.ACLResourceTypeCluster
	TransactionalID = kmsg.ACLResourceTypeTransactionalId
	DelegationToken = kmsg.ACLResourceTypeDelegationToken
	User            = kmsg.ACLResourceTypeUser
)

// ClusterName is the name of the one Cluster resource.
const ClusterName = "kafka-cluster"

const (
	wildcard                        = "*"
	anyPrincipal security.Principal = "User:*"
)

// Client is who asks.
type Client struct {
	Principal security.Principal
	Host      string // its IP address
}

// Resource is what a request is about.
type Resource struct {
	Type ResourceType
	Name string
}

// String is the resource as Kafka logs it: Topic:orders.
func (r Resource) String() string { return Title(r.Type) + ":" + r.Name }

// Title spells an operation or a resource type as Kafka's tools do: DescribeConfigs.
func Title(name fmt.Stringer) string {
	var title strings.Builder
	for word := range strings.SplitSeq(name.String(), "_") {
		title.WriteString(word[:1] + strings.ToLower(word[1:]))
	}
	return title.String()
}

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
