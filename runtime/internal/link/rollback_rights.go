package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// missingRights names the ACLs that the link lacks at the source to copy mirrors back, with the
// groups that read them in the cluster readers. It changes nothing that a client could see.
func missingRights(ctx context.Context, s *session, readers *cluster, mirrors []mirror) (missing []error, err error) {
	if len(mirrors) == 0 {
		return nil, nil
	}
	groups, err := readGroups(ctx, s, readers, mirrors)
	if err != nil {
		return nil, fmt.Errorf("read the group offsets: %w", err)
	}
	missing, topicsErr := missingTopicRights(ctx, s.source, mirrors)
	if len(missing) == 0 && !mayWriteIdempotently(ctx, s.source) {
		missing = append(missing, missingRight(kmsg.ACLOperationIdempotentWrite, "the cluster"))
	}
	names := slices.Collect(maps.Keys(groups))
	var groupsErr error
	for i, err := range concurrently(names, func(name string) error { return probeGroup(ctx, s.source, name) }) {
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			missing = append(missing, missingRight(kmsg.ACLOperationRead, "group "+names[i]))
		} else {
			groupsErr = cmp.Or(groupsErr, err)
		}
	}
	return missing, atSource("check the link's rights", cmp.Or(topicsErr, groupsErr))
}

func missingRight(operation kmsg.ACLOperation, resource string) error {
	return fmt.Errorf("the way back needs %s on %s at the source; grant that ACL to the link's user, and remove any that denies it, as to User:*", operation, resource)
}

// missingTopicRights finds none before Kafka 2.3, which does not tell them.
func missingTopicRights(ctx context.Context, source kmsg.Requestor, mirrors []mirror) (missing []error, err error) {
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
