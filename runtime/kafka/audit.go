package kafka

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

// recordChange records one administrative change with the error code of its outcome.
type recordChange func(resource, detail string, code int16)

// auditor tells the changes in a request and its response. It names configs, never their
// values, and nothing of a credential but its user.
type auditor func(req kmsg.Request, resp kmsg.Response, record recordChange)

func auditorOf[Q kmsg.Request, R kmsg.Response](fn func(Q, R, recordChange)) auditor {
	return func(req kmsg.Request, resp kmsg.Response, record recordChange) { fn(req.(Q), resp.(R), record) }
}

// auditors are the administrative APIs. Their handlers answer in the order of the request.
var auditors = map[kmsg.Key]auditor{
	kmsg.CreateTopics:              auditorOf(auditCreateTopics),
	kmsg.DeleteTopics:              auditorOf(auditDeleteTopics),
	kmsg.CreatePartitions:          auditorOf(auditCreatePartitions),
	kmsg.DeleteRecords:             auditorOf(auditDeleteRecords),
	kmsg.AlterConfigs:              auditorOf(auditAlterConfigs),
	kmsg.IncrementalAlterConfigs:   auditorOf(auditIncrementalAlterConfigs),
	kmsg.AlterReplicaLogDirs:       auditorOf(auditAlterReplicaLogDirs),
	kmsg.ElectLeaders:              auditorOf(auditElectLeaders),
	kmsg.AlterPartitionAssignments: auditorOf(auditReassignments),
	kmsg.WriteTxnMarkers:           auditorOf(auditWriteTxnMarkers),
	kmsg.DeleteGroups:              auditorOf(auditDeleteGroups),
	kmsg.OffsetDelete:              auditorOf(auditOffsetDelete),
	kmsg.AlterShareGroupOffsets:    auditorOf(auditAlterShareOffsets),
	kmsg.DeleteShareGroupOffsets:   auditorOf(auditDeleteShareOffsets),
	kmsg.AlterClientQuotas:         auditorOf(auditAlterClientQuotas),
	kmsg.UpdateFeatures:            auditorOf(auditUpdateFeatures),
	kmsg.UnregisterBroker:          auditorOf(auditUnregisterBroker),
	kmsg.CreateACLs:                auditorOf(auditCreateACLs),
	kmsg.DeleteACLs:                auditorOf(auditDeleteACLs),
	kmsg.AlterUserSCRAMCredentials: auditorOf(auditAlterCredentials),
	kmsg.CreateDelegationToken:     auditedByHandler,
	kmsg.RenewDelegationToken:      auditedByHandler,
	kmsg.ExpireDelegationToken:     auditedByHandler,
}

// auditedByHandler is for APIs whose messages do not say what was changed, or why not.
func auditedByHandler(kmsg.Request, kmsg.Response, recordChange) {}

// auditChanges notes what the handler has done, for answer to record. What ACLs denied is
// not in resp yet.
func (r *request) auditChanges(resp kmsg.Response) {
	r.api.audit(r.body, resp, func(resource, detail string, code int16) {
		r.changes = append(r.changes, r.change(resource, detail, code))
	})
}

// recordChange waits for the disk, so it is only for handlers that may block.
func (r *request) recordChange(resource, detail string, code int16) {
	r.conn.server.o.Audit.Record(r.change(resource, detail, code))
}

func (r *request) change(resource, detail string, code int16) audit.Event {
	if code != 0 {
		detail = strings.TrimPrefix(detail+": "+kerr.TypedErrorForCode(code).Message, ": ")
	}
	return audit.Event{
		Type: audit.Change, OK: code == 0, Principal: r.client.aclClient().Principal, Host: r.client.host, Listener: r.conn.authorizer.listener,
		Request: r.api.name, Resource: resource, Detail: detail,
	}
}

const clusterResource = "Cluster:" + acl.ClusterName

func topicResource(name string) string { return acl.Resource{Type: acl.Topic, Name: name}.String() }
func groupResource(name string) string { return acl.Resource{Type: acl.Group, Name: name}.String() }

func auditCreateTopics(req *kmsg.CreateTopicsRequest, resp *kmsg.CreateTopicsResponse, record recordChange) {
	if req.ValidateOnly {
		return
	}
	for _, t := range resp.Topics {
		detail := ""
		if t.ErrorCode == 0 {
			detail = fmt.Sprintf("%d partitions, replication factor %d", t.NumPartitions, t.ReplicationFactor)
		}
		record(topicResource(t.Topic), detail, t.ErrorCode)
	}
}

func auditDeleteTopics(_ *kmsg.DeleteTopicsRequest, resp *kmsg.DeleteTopicsResponse, record recordChange) {
	for _, t := range resp.Topics {
		detail := ""
		if t.Topic == nil {
			detail = fmt.Sprintf("topic id %x", t.TopicID)
		}
		record(topicResource(nullable.OrEmpty(t.Topic)), detail, t.ErrorCode)
	}
}

func auditCreatePartitions(req *kmsg.CreatePartitionsRequest, resp *kmsg.CreatePartitionsResponse, record recordChange) {
	if req.ValidateOnly {
		return
	}
	for i, t := range resp.Topics {
		record(topicResource(t.Topic), fmt.Sprintf("%d partitions", req.Topics[i].Count), t.ErrorCode)
	}
}

func auditDeleteRecords(req *kmsg.DeleteRecordsRequest, resp *kmsg.DeleteRecordsResponse, record recordChange) {
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			record(topicResource(t.Topic), fmt.Sprintf("partition %d before offset %d", p.Partition, req.Topics[i].Partitions[j].Offset), p.ErrorCode)
		}
	}
}

func configResourceName(kind kmsg.ConfigResourceType, name string) string {
	if kind == kmsg.ConfigResourceTypeBroker && name != "" {
		return "Broker:" + name
	}
	return configResource(kind, name).String()
}

func auditAlterConfigs(req *kmsg.AlterConfigsRequest, resp *kmsg.AlterConfigsResponse, record recordChange) {
	if req.ValidateOnly {
		return
	}
	for i, r := range resp.Resources {
		names := mapped(req.Resources[i].Configs, func(c kmsg.AlterConfigsRequestResourceConfig) string { return "set " + c.Name })
		record(configResourceName(r.ResourceType, r.ResourceName), strings.Join(append(names, "reset all others"), ", "), r.ErrorCode)
	}
}

func auditIncrementalAlterConfigs(req *kmsg.IncrementalAlterConfigsRequest, resp *kmsg.IncrementalAlterConfigsResponse, record recordChange) {
	if req.ValidateOnly {
		return
	}
	for i, r := range resp.Resources {
		names := mapped(req.Resources[i].Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) string {
			return strings.ToLower(c.Op.String()) + " " + c.Name
		})
		record(configResourceName(r.ResourceType, r.ResourceName), strings.Join(names, ", "), r.ErrorCode)
	}
}

func auditAlterReplicaLogDirs(_ *kmsg.AlterReplicaLogDirsRequest, resp *kmsg.AlterReplicaLogDirsResponse, record recordChange) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			record(topicResource(t.Topic), fmt.Sprintf("partition %d", p.Partition), p.ErrorCode)
		}
	}
}

func auditElectLeaders(_ *kmsg.ElectLeadersRequest, resp *kmsg.ElectLeadersResponse, record recordChange) {
	if resp.ErrorCode != 0 {
		record(clusterResource, "", resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			record(topicResource(t.Topic), fmt.Sprintf("partition %d", p.Partition), p.ErrorCode)
		}
	}
}

func auditReassignments(req *kmsg.AlterPartitionAssignmentsRequest, resp *kmsg.AlterPartitionAssignmentsResponse, record recordChange) {
	for i, t := range resp.Topics {
		for j, p := range t.Partitions {
			detail := fmt.Sprintf("partition %d: cancel", p.Partition)
			if replicas := req.Topics[i].Partitions[j].Replicas; replicas != nil {
				detail = fmt.Sprintf("partition %d to replicas %v", p.Partition, replicas)
			}
			record(topicResource(t.Topic), detail, p.ErrorCode)
		}
	}
}

func auditWriteTxnMarkers(req *kmsg.WriteTxnMarkersRequest, resp *kmsg.WriteTxnMarkersResponse, record recordChange) {
	for i, m := range resp.Markers {
		end := "abort"
		if req.Markers[i].Committed {
			end = "commit"
		}
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				record(topicResource(t.Topic), fmt.Sprintf("partition %d: %s producer %d", p.Partition, end, m.ProducerID), p.ErrorCode)
			}
		}
	}
}

func auditDeleteGroups(_ *kmsg.DeleteGroupsRequest, resp *kmsg.DeleteGroupsResponse, record recordChange) {
	for _, g := range resp.Groups {
		record(groupResource(g.Group), "", g.ErrorCode)
	}
}

func auditOffsetDelete(req *kmsg.OffsetDeleteRequest, resp *kmsg.OffsetDeleteResponse, record recordChange) {
	if resp.ErrorCode != 0 {
		record(groupResource(req.Group), "", resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			record(groupResource(req.Group), fmt.Sprintf("topic %s partition %d", t.Topic, p.Partition), p.ErrorCode)
		}
	}
}

func auditAlterShareOffsets(req *kmsg.AlterShareGroupOffsetsRequest, resp *kmsg.AlterShareGroupOffsetsResponse, record recordChange) {
	if resp.ErrorCode != 0 {
		record(groupResource(req.GroupID), "", resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			record(groupResource(req.GroupID), fmt.Sprintf("topic %s partition %d", t.Topic, p.Partition), p.ErrorCode)
		}
	}
}

func auditDeleteShareOffsets(req *kmsg.DeleteShareGroupOffsetsRequest, resp *kmsg.DeleteShareGroupOffsetsResponse, record recordChange) {
	if resp.ErrorCode != 0 {
		record(groupResource(req.GroupID), "", resp.ErrorCode)
	}
	for _, t := range resp.Topics {
		record(groupResource(req.GroupID), "topic "+t.Topic, t.ErrorCode)
	}
}

func auditAlterClientQuotas(req *kmsg.AlterClientQuotasRequest, resp *kmsg.AlterClientQuotasResponse, record recordChange) {
	if req.ValidateOnly {
		return
	}
	for i, e := range req.Entries {
		entity := mapped(e.Entity, func(q kmsg.AlterClientQuotasRequestEntryEntity) string {
			if q.Name == nil {
				return q.Type + "=<default>"
			}
			return q.Type + "=" + *q.Name
		})
		ops := mapped(e.Ops, func(op kmsg.AlterClientQuotasRequestEntryOp) string {
			if op.Remove {
				return "delete " + op.Key
			}
			return fmt.Sprintf("set %s=%g", op.Key, op.Value)
		})
		record("Quota:"+strings.Join(entity, ","), strings.Join(ops, ", "), resp.Entries[i].ErrorCode)
	}
}

func auditUpdateFeatures(req *kmsg.UpdateFeaturesRequest, resp *kmsg.UpdateFeaturesResponse, record recordChange) {
	if req.ValidateOnly {
		return
	}
	for _, f := range req.FeatureUpdates {
		record(clusterResource, fmt.Sprintf("%s=%d", f.Feature, f.MaxVersionLevel), resp.ErrorCode)
	}
}

func auditUnregisterBroker(req *kmsg.UnregisterBrokerRequest, resp *kmsg.UnregisterBrokerResponse, record recordChange) {
	record(clusterResource, fmt.Sprintf("broker %d", req.BrokerID), resp.ErrorCode)
}

func recordACL(record recordChange, rule kmsg.CreateACLsRequestCreation, code int16) {
	record(acl.Resource{Type: rule.ResourceType, Name: rule.ResourceName}.String(), fmt.Sprintf("%s %s to %s from host %s, %s",
		acl.Title(rule.PermissionType), acl.Title(rule.Operation), rule.Principal, rule.Host, strings.ToLower(rule.ResourcePatternType.String())), code)
}

func auditCreateACLs(req *kmsg.CreateACLsRequest, resp *kmsg.CreateACLsResponse, record recordChange) {
	for i, result := range resp.Results {
		recordACL(record, req.Creations[i], result.ErrorCode)
	}
}

func auditDeleteACLs(_ *kmsg.DeleteACLsRequest, resp *kmsg.DeleteACLsResponse, record recordChange) {
	for _, result := range resp.Results {
		if result.ErrorCode != 0 {
			record(clusterResource, "", result.ErrorCode)
		}
		for _, m := range result.MatchingACLs {
			recordACL(record, kmsg.CreateACLsRequestCreation{
				ResourceType: m.ResourceType, ResourceName: m.ResourceName, ResourcePatternType: m.ResourcePatternType,
				Principal: m.Principal, Host: m.Host, Operation: m.Operation, PermissionType: m.PermissionType,
			}, m.ErrorCode)
		}
	}
}

func auditAlterCredentials(req *kmsg.AlterUserSCRAMCredentialsRequest, resp *kmsg.AlterUserSCRAMCredentialsResponse, record recordChange) {
	changes := map[string][]string{}
	for _, d := range req.Deletions {
		changes[d.Name] = append(changes[d.Name], "delete credential")
	}
	for _, u := range req.Upsertions {
		changes[u.Name] = append(changes[u.Name], "set credential")
	}
	for _, result := range resp.Results {
		record("User:"+result.User, strings.Join(slices.Compact(changes[result.User]), ", "), result.ErrorCode)
	}
}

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
