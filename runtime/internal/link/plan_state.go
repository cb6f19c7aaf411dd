package link

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/shellword"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
)

// noteUnmoved names the state of the source that a cut-over leaves behind. items are those that move.
func noteUnmoved(ctx context.Context, s *session, mirrors []mirror, items linkmeta.Items) {
	noteUsers(ctx, s)
	noteOmittedACLs(ctx, s, items)
	noteGroupConfigs(s, mirrors, items)
	noteOtherGroups(ctx, s)
	subscriptions, err := settings.MetricsSubscriptions(ctx, s.source)
	if unlessUnsupported(err) != nil {
		s.note("%s", atSource("list client-metrics subscriptions", err))
	}
	for _, names := range nameLists(subscriptions) {
		s.note("client-metrics subscriptions are not copied, and clients push no metrics to sluice: %s", names)
	}
	if _, own, err := s.local.topics(ctx); err == nil && own != s.link.Cluster {
		s.note("clients will see the cluster id %s in place of %s", own, s.link.Cluster)
	}
}

func noteUsers(ctx context.Context, s *session) {
	users, err := s.source.admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		s.note("the source does not list its SCRAM users; none is copied")
	}
	have := s.view().Users()
	for name, user := range users {
		if _, found := slices.BinarySearch(have, name); !found {
			s.note("user %s is not copied; sluice import kafka-users reads the passwords from Kafka's metadata log", name)
			continue
		}
		for _, credential := range user.CredInfos {
			if _, found := s.view().Credential(name, credential.Mechanism.String()); !found {
				s.note("user %s can log in with %s only at the source; set that password here with sluice kafka-configs --alter --user", name, credential.Mechanism)
			}
		}
	}
}

// noteOmittedACLs names those that an application may need although they are not of the link's topics and groups.
func noteOmittedACLs(ctx context.Context, s *session, items linkmeta.Items) {
	if s.skips("acls") {
		return
	}
	acls, _ := readACLs(ctx, s.source) // sourceItems has reported an error
	var resources []string
	for key := range linkmeta.AccessItems(acls, nil) {
		switch a, _ := moved.ACLOf(key); {
		case items[key] != nil, s.view().items()[key] != nil:
		case a.Type != kmsg.ACLResourceTypeCluster:
			resources = append(resources, resourceOf(a))
		case a.Operation == kmsg.ACLOperationCreate, a.Operation == kmsg.ACLOperationAll:
			s.note("%s may create any topic only at the source; if it needs to, as Streams and Connect do, run: sluice acl allow %s create --cluster",
				a.Principal, shellword.Quote(a.Principal))
		}
	}
	for _, names := range nameLists(resources) {
		s.note("ACLs outside the link's topics and groups are not copied: %s", names)
	}
}

func resourceOf(a controller.ACL) string {
	if a.Pattern == kmsg.ACLResourcePatternTypePrefixed {
		a.Name += "*"
	}
	return a.Type.String() + ":" + a.Name
}

// noteGroupConfigs names the configs that will not work here as they do at the source.
func noteGroupConfigs(s *session, mirrors []mirror, items linkmeta.Items) {
	for key, item := range items {
		var values map[string]string
		kind, group := linkmeta.SplitKey(key)
		if kind != inventory.GroupConfig || json.Unmarshal(item, &values) != nil {
			continue
		}
		own := s.view().Configs(controller.Resource{Kind: controller.GroupResource, Name: group})
		for name, value := range values {
			if len(own) > 0 && own[name] != value {
				s.note("group %s: config %s=%s is not copied, as the group has configs of its own here", group, name, value)
			}
		}
		topic := values["errors.deadletterqueue.topic.name"]
		if _, exists := s.view().Topic(topic); topic != "" && !exists && !slices.ContainsFunc(mirrors, func(m mirror) bool { return m.Topic == topic }) {
			s.note("group %s: its dead-letter topic %s is not copied; add it to --topics, or create it here", group, topic)
		}
	}
}

// noteOtherGroups names the groups that only coordinate their members, and have no offsets to copy.
func noteOtherGroups(ctx context.Context, s *session) {
	listed, err := s.source.groups(ctx)
	if err != nil {
		s.note("%s", atSource("list groups", err))
	}
	for name, g := range listed {
		switch g.ProtocolType {
		case "", "consumer", "streams", shareProtocol:
		case "connect":
			s.note("group %s is a Kafka Connect cluster; to move it, stop all its workers and promote its config, offset and status topics together", name)
		default:
			s.note("group %s has the protocol %s, and forms again here; move all its members at once, or each cluster elects a leader", name, g.ProtocolType)
		}
	}
}
