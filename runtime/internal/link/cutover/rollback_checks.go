package cutover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// checkTargetConfigs compares the topics with those at the source, which keep their own configs.
// It returns the source's limits for the topics whose records are worth reading first: all in a dry
// run, which keeps no client waiting.
func checkTargetConfigs(ctx context.Context, s *session.Session, mirrors []mirror.Topic, topics map[string]cluster.Topic, dryRun bool) map[string]settings.Limits {
	limits := map[string]settings.Limits{}
	for chunk := range slices.Chunk(mirrors, cluster.RequestNames) {
		there, sourceErr := syncer.DescribeConfigs(ctx, s.Source, chunk)
		here, localErr := syncer.DescribeConfigs(ctx, s.Local, chunk)
		s.Fail("", cmp.Or(finding.AtSource("DescribeConfigs", sourceErr), localErr))
		for _, m := range chunk {
			s.Fail(m.Topic, checkISR(topics[m.Topic], there[m.Topic].Configs))
			if err := kerr.ErrorForCode(there[m.Topic].ErrorCode); err != nil {
				s.Note("%s: its configs are not checked: %s", m.Topic, finding.AtSource("DescribeConfigs", err))
				continue
			}
			if theirs := settings.TopicLimits(there[m.Topic].Configs); dryRun || theirs.MayReject(settings.TopicLimits(here[m.Topic].Configs), time.Now()) {
				limits[m.Topic] = theirs
			}
			for _, difference := range settings.TopicDifferences(here[m.Topic].Configs, there[m.Topic].Configs) {
				s.Note("%s: %s; configs do not go back, so change it there first if the records or clients need it", m.Topic, difference)
			}
		}
	}
	return limits
}

// checkISR says why the source would refuse a write with acks=all.
func checkISR(t cluster.Topic, configs []kmsg.DescribeConfigsResponseResourceConfig) error {
	needed := 1
	for _, c := range configs {
		if c.Name == "min.insync.replicas" && c.Value != nil {
			needed, _ = strconv.Atoi(*c.Value)
		}
	}
	if needed = min(needed, t.Replicas); t.SmallestISR < needed {
		return fmt.Errorf("a partition has %s at the source, and needs %d to take writes; start the missing brokers", plural.Count(t.SmallestISR, "in-sync replica"), needed)
	}
	return nil
}

// noteACLsBack names the ACLs that may keep the topics' clients out of the source: grants that it
// lacks, and denials that only it has.
func noteACLsBack(ctx context.Context, s *session.Session, mirrors []mirror.Topic) {
	there, err := cluster.ReadACLs(ctx, s.Source)
	if err != nil || len(there) == 0 { // it has no authorizer, or the link was never meant to see ACLs
		return
	}
	here := s.View().ACLs().All()
	for _, m := range mirrors {
		for _, a := range here {
			if a.Permission == kmsg.ACLPermissionTypeAllow && syncer.CoversTopic(a, m.Topic) && !slices.Contains(there, a) {
				s.Note("the ACL that allows %s to %s topic %q is missing at the source, and does not go back", a.Principal, a.Operation, a.Name)
			}
		}
		for _, a := range there {
			if a.Permission == kmsg.ACLPermissionTypeDeny && syncer.CoversTopic(a, m.Topic) && !slices.Contains(here, a) {
				s.Note("an ACL at the source forbids %s to %s topic %q; remove it if it was a fence", a.Principal, a.Operation, a.Name)
			}
		}
	}
}

// missingRights names the ACLs that the link lacks at the source to copy mirrors back, with the
// groups that read them in the cluster readers. It changes nothing that a client could see.
func missingRights(ctx context.Context, s *session.Session, readers *cluster.Cluster, mirrors []mirror.Topic) (missing []error, err error) {
	if len(mirrors) == 0 {
		return nil, nil
	}
	groups, err := session.ReadGroups(ctx, s, readers, mirrors)
	if err != nil {
		return nil, fmt.Errorf("read the group offsets: %w", err)
	}
	missing, topicsErr := missingTopicRights(ctx, s.Source, mirrors)
	if len(missing) == 0 && !mayWriteIdempotently(ctx, s.Source) {
		missing = append(missing, missingRight(kmsg.ACLOperationIdempotentWrite, "the cluster"))
	}
	names := slices.Collect(maps.Keys(groups))
	var groupsErr error
	for i, err := range cluster.Concurrently(names, func(name string) error { return probeGroup(ctx, s.Source, name) }) {
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			missing = append(missing, missingRight(kmsg.ACLOperationRead, "group "+names[i]))
		} else {
			groupsErr = cmp.Or(groupsErr, err)
		}
	}
	return missing, finding.AtSource("check the link's rights", cmp.Or(topicsErr, groupsErr))
}

func missingRight(operation kmsg.ACLOperation, resource string) error {
	return fmt.Errorf("the way back needs %s on %s at the source; grant that ACL to the link's user, and remove any that denies it, as to User:*", operation, resource)
}

// missingTopicRights finds none before Kafka 2.3, which does not tell them.
func missingTopicRights(ctx context.Context, source kmsg.Requestor, mirrors []mirror.Topic) (missing []error, err error) {
	req := kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}
	for _, m := range mirrors {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &m.Topic})
	}
	resp, err := req.RequestWith(ctx, source)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, operation := range []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationWrite} {
			if t.Topic != nil && t.AuthorizedOperations > 0 && t.AuthorizedOperations&(1<<operation) == 0 {
				missing = append(missing, missingRight(operation, "topic "+*t.Topic))
			}
		}
	}
	return missing, nil
}

// mayWriteIdempotently matters before Kafka 2.8. Later, Write on any topic is enough.
func mayWriteIdempotently(ctx context.Context, source kmsg.Requestor) bool {
	resp, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, source)
	return err != nil || resp.ErrorCode != kerr.ClusterAuthorizationFailed.Code
}

// probeGroup sends the heartbeat of a member that does not exist. That takes the same ACL as a
// commit, and unlike a description it also tells about a group that the source lacks.
func probeGroup(ctx context.Context, source kmsg.Requestor, name string) error {
	req := kmsg.HeartbeatRequest{Group: name, MemberID: "sluice-link-check", Generation: -1}
	resp, err := req.RequestWith(ctx, source)
	switch {
	case kerr.IsRetriable(err): // the coordinator is starting, and the commit waits for that
		return nil
	case err == nil && resp.ErrorCode == kerr.GroupAuthorizationFailed.Code:
		return kerr.GroupAuthorizationFailed
	}
	return err
}
