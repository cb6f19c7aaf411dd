package kafka

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// announce records what an administrative request is about to change.
func (r *request) announce() {
	if resources, dryRun := intended(r.body); !dryRun {
		r.recordIntent(resources)
	}
}

// recordIntent waits for the disk, so an actor must not call it.
func (r *request) recordIntent(resources []string) {
	r.conn.server.o.Audit.Record(r.change(strings.Join(resources, " "), "", 0).AsIntent())
}

// intended names the topics, groups, users and configs of a request. Other resources have no name here.
func intended(body kmsg.Request) (resources []string, dryRun bool) {
	switch b := body.(type) {
	case *kmsg.CreateTopicsRequest:
		return mapped(b.Topics, func(t kmsg.CreateTopicsRequestTopic) string { return topicResource(t.Topic) }), b.ValidateOnly
	case *kmsg.DeleteTopicsRequest:
		byName := func(t kmsg.DeleteTopicsRequestTopic) string { return topicResource(nullable.OrEmpty(t.Topic)) }
		if len(b.Topics) > 0 {
			return mapped(b.Topics, byName), false
		}
		return mapped(b.TopicNames, topicResource), false
	case *kmsg.CreatePartitionsRequest:
		return mapped(b.Topics, func(t kmsg.CreatePartitionsRequestTopic) string { return topicResource(t.Topic) }), b.ValidateOnly
	case *kmsg.DeleteRecordsRequest:
		return mapped(b.Topics, func(t kmsg.DeleteRecordsRequestTopic) string { return topicResource(t.Topic) }), false
	case *kmsg.AlterConfigsRequest:
		name := func(r kmsg.AlterConfigsRequestResource) string {
			return configResourceName(r.ResourceType, r.ResourceName)
		}
		return mapped(b.Resources, name), b.ValidateOnly
	case *kmsg.IncrementalAlterConfigsRequest:
		name := func(r kmsg.IncrementalAlterConfigsRequestResource) string {
			return configResourceName(r.ResourceType, r.ResourceName)
		}
		return mapped(b.Resources, name), b.ValidateOnly
	case *kmsg.DeleteGroupsRequest:
		return mapped(b.Groups, groupResource), false
	case *kmsg.OffsetDeleteRequest:
		return []string{groupResource(b.Group)}, false
	case *kmsg.CreateACLsRequest:
		name := func(c kmsg.CreateACLsRequestCreation) string {
			return acl.Resource{Type: c.ResourceType, Name: c.ResourceName}.String()
		}
		return mapped(b.Creations, name), false
	case *kmsg.AlterUserSCRAMCredentialsRequest:
		return mapped(alteredUsers(b), func(user string) string { return "User:" + user }), false
	case *kmsg.AlterClientQuotasRequest:
		return nil, b.ValidateOnly
	case *kmsg.UpdateFeaturesRequest:
		return nil, b.ValidateOnly
	}
	return nil, false
}
