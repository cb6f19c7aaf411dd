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
