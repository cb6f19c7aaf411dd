package plan

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/text/shellword"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/copyback"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
)

// noteWayBack names the topics whose new records a rollback cannot write to the source as they are here.
func noteWayBack(ctx context.Context, s *session.Session, source cluster.Side, mirrors []mirror.Topic) {
	transactional := transactionalTopics(ctx, source, mirrors)
	var stamped, compacted, transacted, changelogs []string
	for _, m := range mirrors {
		if s.SourceConfig(m, "message.timestamp.type") == "LogAppendTime" {
			stamped = append(stamped, m.Topic)
		}
		switch {
		case transactional[m.Topic]:
			transacted = append(transacted, m.Topic)
		case s.Compacted(m):
			compacted = append(compacted, m.Topic)
		default:
			continue
		}
		if copyback.IsChangelog(m.Topic) {
			changelogs = append(changelogs, m.Topic)
		}
	}
	const translated = "; group offsets are translated, but not those kept elsewhere, as in a Flink savepoint"
	for format, topics := range map[string][]string{
		"%s: with LogAppendTime, records that a rollback copies back get new append times as their timestamps": stamped,
		"%s: compacted, so records that a rollback copies back may get other offsets" + translated:             compacted,
		"%s: written in transactions, so records that a rollback copies back get other offsets" + translated:   transacted,
		copyback.StreamsStateNote: changelogs,
	} {
		for _, names := range finding.NameLists(topics) {
			s.Note(format, names)
		}
	}
}

// transactionalTopics goes by the producers that the source remembers, and by each topic's last batch:
// producers expire, and Kafka tells them only from 2.8 on. The estimate has reported what cannot be read.
func transactionalTopics(ctx context.Context, source cluster.Side, mirrors []mirror.Topic) map[string]bool {
	found := map[string]bool{}
	for some := range slices.Chunk(mirror.PartitionsOf(mirrors...), cluster.RequestPartitions) {
		var asked kadm.TopicsSet
		for _, id := range some {
			asked.Add(id.Topic, id.Index)
		}
		described, _ := source.Admin.DescribeProducers(ctx, asked)
		described.EachProducer(func(p kadm.DescribedProducer) {
			found[p.Topic] = found[p.Topic] || p.CoordinatorEpoch >= 0 || p.CurrentTxnStartOffset >= 0
		})
	}
	ends, _ := source.List(ctx, cluster.HighWatermark, mirror.PartitionsOf(mirrors...))
	for _, m := range mirrors {
		ids := mirror.PartitionsOf(m)
		if at := slices.IndexFunc(ids, func(id partition.ID) bool { return ends[id] > 0 }); at >= 0 && !found[m.Topic] {
			last := cluster.SampleBatches(ctx, source, cluster.FetchLimits{Bytes: 1}, ids[at], ends[ids[at]]-1)
			found[m.Topic] = slices.ContainsFunc(last, record.Batch.Transactional)
		}
	}
	return found
}

// noteUnmoved names the state of the source that a cut-over leaves behind. items are those that move.
func noteUnmoved(ctx context.Context, s *session.Session, mirrors []mirror.Topic, items linkmeta.Items) {
	noteUsers(ctx, s)
	noteOmittedACLs(ctx, s, items)
	noteGroupConfigs(s, mirrors, items)
	noteOtherGroups(ctx, s)
	subscriptions, err := settings.MetricsSubscriptions(ctx, s.Source)
	if cluster.UnlessUnsupported(err) != nil {
		s.Note("%s", finding.AtSource("list client-metrics subscriptions", err))
	}
	for _, names := range finding.NameLists(subscriptions) {
		s.Note("client-metrics subscriptions are not copied, and clients push no metrics to sluice: %s", names)
	}
	if _, own, err := s.Local.Topics(ctx); err == nil && own != s.Link.Cluster {
		s.Note("clients will see the cluster id %s in place of %s", own, s.Link.Cluster)
	}
}

func noteUsers(ctx context.Context, s *session.Session) {
	users, err := s.Source.Admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		s.Note("the source does not list its SCRAM users; none is copied")
	}
	have := s.View().Users().Names()
	for name, user := range users {
		if _, found := slices.BinarySearch(have, name); !found {
			s.Note("user %s is not copied; sluice import kafka-users reads the passwords from Kafka's metadata log", name)
			continue
		}
		for _, credential := range user.CredInfos {
			if _, found := s.View().Users().Credential(name, credential.Mechanism.String()); !found {
				s.Note("user %s can log in with %s only at the source; set that password here with sluice kafka-configs --alter --user", name, credential.Mechanism)
			}
		}
	}
}

// noteOmittedACLs names those that an application may need although they are not of the link's topics and groups.
func noteOmittedACLs(ctx context.Context, s *session.Session, items linkmeta.Items) {
	if s.Skips("acls") {
		return
	}
	acls, _ := cluster.ReadACLs(ctx, s.Source) // syncer.SourceItems has reported an error
	var resources []string
	for key := range linkmeta.AccessItems(acls, nil) {
		switch a, _ := moved.ACLOf(key); {
		case items[key] != nil, s.View().LocalItems()[key] != nil:
		case a.Type != kmsg.ACLResourceTypeCluster:
			resources = append(resources, resourceOf(a))
		case a.Operation == kmsg.ACLOperationCreate, a.Operation == kmsg.ACLOperationAll:
			s.Note("%s may create any topic only at the source; if it needs to, as Streams and Connect do, run: sluice acl allow %s create --cluster",
				a.Principal, shellword.Quote(a.Principal))
		}
	}
	for _, names := range finding.NameLists(resources) {
		s.Note("ACLs outside the link's topics and groups are not copied: %s", names)
	}
}

func resourceOf(a controller.ACL) string {
	if a.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		a.Name += "*"
	}
	return a.Type.String() + ":" + a.Name
}

// noteGroupConfigs names the configs that will not work here as they do at the source.
func noteGroupConfigs(s *session.Session, mirrors []mirror.Topic, items linkmeta.Items) {
	for key, item := range items {
		var values map[string]string
		kind, group := linkmeta.SplitKey(key)
		if kind != inventory.GroupConfig || json.Unmarshal(item, &values) != nil {
			continue
		}
		own := s.View().Configs(controller.Resource{Kind: controller.GroupResource, Name: group})
		for name, value := range values {
			if len(own) > 0 && own[name] != value {
				s.Note("group %s: config %s=%s is not copied, as the group has configs of its own here", group, name, value)
			}
		}
		topic := values["errors.deadletterqueue.topic.name"]
		if _, exists := s.View().Topic(topic); topic != "" && !exists && !slices.ContainsFunc(mirrors, func(m mirror.Topic) bool { return m.Topic == topic }) {
			s.Note("group %s: its dead-letter topic %s is not copied; add it to --topics, or create it here", group, topic)
		}
	}
}

// noteOtherGroups names the groups that only coordinate their members, and have no offsets to copy.
func noteOtherGroups(ctx context.Context, s *session.Session) {
	listed, err := s.Source.Groups(ctx)
	if err != nil {
		s.Note("%s", finding.AtSource("list groups", err))
	}
	for name, g := range listed {
		switch g.ProtocolType {
		case "", "consumer", "streams", cluster.ShareProtocol:
		case "connect":
			s.Note("group %s is a Kafka Connect cluster; to move it, stop all its workers and promote its config, offset and status topics together", name)
		default:
			s.Note("group %s has the protocol %s, and forms again here; move all its members at once, or each cluster elects a leader", name, g.ProtocolType)
		}
	}
}

// noteDelegationTokens says what becomes of the source's tokens, if it issues any.
func noteDelegationTokens(ctx context.Context, s *session.Session) {
	switch {
	case !issuesTokens(ctx, s.Source):
	case s.Link.Standby:
		s.Note("delegation tokens are copied, but their secret key is not; start this cluster with the source's --delegation-token-key-file")
	default:
		s.Note("delegation tokens are not copied; start this cluster with --delegation-token-key-file, and restart the jobs that hold one at the cut-over")
	}
}

func issuesTokens(ctx context.Context, c *cluster.Cluster) bool {
	// With an empty list of owners, no token's secret is sent.
	req := kmsg.DescribeDelegationTokenRequest{Owners: []kmsg.DescribeDelegationTokenRequestOwner{}}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return false
	}
	return resp.ErrorCode == 0 || resp.ErrorCode == kerr.DelegationTokenRequestNotAllowed.Code && hasTokenKey(ctx, c.Admin)
}

// hasTokenKey is for a link that has not logged in. A broker hides the key, but says where it was set.
func hasTokenKey(ctx context.Context, admin *kadm.Client) bool {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return false
	}
	described, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	return err == nil && len(described) > 0 && slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return (c.Key == "delegation.token.secret.key" || c.Key == "delegation.token.master.key") && c.Source == kmsg.ConfigSourceStaticBrokerConfig
	})
}
