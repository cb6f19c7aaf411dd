package link

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
	"github.com/sluicehq/sluice/topologies/configs"
)

// addGroupConfigs adds an item for each of the link's groups that has configs at the source. It
// reports whether a copied item that it has not added is gone there.
func addGroupConfigs(ctx context.Context, s *session, items linkmeta.Items) (complete bool) {
	if s.skips("groups") {
		return false
	}
	var copied []string
	for key := range copiedItems(s) {
		if kind, name := linkmeta.SplitKey(key); kind == inventory.GroupConfig {
			copied = append(copied, name)
		}
	}
	groups, err := s.source.groupConfigs.Read(ctx, s.source, groupFilter(s.link), copied)
	if err != nil {
		s.fail("", atSource("read group configs", err))
		return false
	}
	for group, values := range groups.Configs {
		usable, refused := settings.UsableForGroup(values, s.Broker().Settings().Configs)
		for name, err := range refused {
			s.note("group %s: config %s=%s is not copied: %s", group, name, values[name], err)
		}
		for name := range usable {
			if remark := configs.Group.Remark(name); remark != "" {
				s.note("group %s: config %s", group, remark)
			}
		}
		if len(usable) > 0 {
			items[linkmeta.Key(inventory.GroupConfig, group)] = linkmeta.JSON(usable)
		}
	}
	noteUnreadGroups(&s.findings, groups)
	return groups.Configs != nil && !slices.ContainsFunc(copied, func(group string) bool { return groups.Unread[group] != nil })
}

// noteUnreadGroups adds no problem: links of earlier releases were not given the right.
func noteUnreadGroups(found *findings, groups settings.Groups) {
	var denied []string
	for group, err := range groups.Unread {
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			denied = append(denied, group)
		} else {
			found.note("group %s: its configs are not copied: %s", group, atSource("DescribeConfigs", err))
		}
	}
	for _, names := range nameLists(denied) {
		found.note("the link may not read the group configs of %s, so they are not copied; grant it DescribeConfigs on the groups at the source", names)
	}
	if groups.Unlisted {
		found.note("the configs of groups without members and offsets are not copied; listing them takes Kafka 4.1, and DescribeConfigs on the cluster")
	}
}
