package syncer

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/security/scram"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/settings"
	"github.com/sluicehq/sluice/topologies/configs"
)

// aclsAtOnce keeps a request to the controller below its size limit.
const aclsAtOnce = 250

// transactionalIDsMax bounds those that a standby keeps in its metadata.
const transactionalIDsMax = 10_000

// SourceItems returns the source's items, and the kinds of which those are all.
func SourceItems(ctx context.Context, s *session.Session, mirrors []mirror.Topic) (items linkmeta.Items, complete []string) {
	var acls []controller.ACL
	var quotas []controller.Quota
	read := func(kind, skip, right string, fn func() error) {
		if s.Skips(skip) {
			return
		}
		if err := fn(); err == nil {
			complete = append(complete, kind)
		} else if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			s.Fail("", fmt.Errorf("the link may not read the source's %s; grant it %s on the cluster, or use --skip %[1]s", skip, right))
		} else if errors.Is(err, kerr.SecurityDisabled) {
			noteUnfollowedACLs(s)
		} else {
			s.Fail("", finding.AtSource("read "+skip, cluster.UnlessUnsupported(err)))
		}
	}
	read(linkapi.ACL, "acls", "Describe", func() (err error) { acls, err = cluster.ReadACLs(ctx, s.Source); return err })
	read(linkapi.Quota, "quotas", "DescribeConfigs", func() (err error) { quotas, err = readQuotas(ctx, s.Source); return err })
	items = linkmeta.AccessItems(acls, quotas)
	if !s.Link.Standby {
		if addGroupConfigs(ctx, s, items) {
			complete = append(complete, inventory.GroupConfig)
		}
		for _, m := range mirrors {
			if key := linkmeta.Key(inventory.RemovedEnds, m.Topic); s.Export.RemovedEnds[key] != nil {
				items[key] = s.Export.RemovedEnds[key]
			}
		}
		return RelevantItems(s, items, mirrors), complete
	}
	if err := session.CheckStandby(s); err != nil {
		s.Fail("", err)
		return items, complete
	}
	maps.Copy(items, s.Export.Secrets.Items)
	if from := s.Export.Secrets.WithheldFrom; from != "" {
		s.Fail("", fmt.Errorf("the source keeps hosts, links or configs from this link; on the source, run: sluice link allow-standby %q", from))
	}
	complete = append(complete, exportedKinds(s.Link, s.Export, session.CopiedItems(s))...)
	if addTransactionalIDs(ctx, s, items) {
		complete = append(complete, linkmeta.TransactionalID)
	}
	return items, complete
}

// addTransactionalIDs reports whether it has added all that the link may describe.
func addTransactionalIDs(ctx context.Context, s *session.Session, items linkmeta.Items) bool {
	listed, err := s.Source.Transactions(ctx)
	if err != nil {
		s.Note("%s", finding.AtSource("list transactional ids", err))
	}
	ids := listed.TransactionalIDs()
	if len(ids) > transactionalIDsMax {
		s.Note("only %d transactional ids are copied; the producers of the others register them again", transactionalIDsMax)
		ids = ids[:transactionalIDsMax]
	}
	for _, id := range ids {
		items[linkmeta.Key(linkmeta.TransactionalID, id)] = linkmeta.Present
	}
	return err == nil
}

func readQuotas(ctx context.Context, c *cluster.Cluster) (quotas []controller.Quota, err error) {
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, entry := range resp.Entries {
		q := controller.Quota{Values: map[string]float64{}}
		for _, e := range entry.Entity {
			q.Entity = append(q.Entity, controller.QuotaEntity{Type: e.Type, Name: *cmp.Or(e.Name, new("")), Default: e.Name == nil})
		}
		slices.SortFunc(q.Entity, func(a, b controller.QuotaEntity) int { return strings.Compare(a.Type, b.Type) })
		for _, v := range entry.Values {
			q.Values[v.Key] = v.Value
		}
		quotas = append(quotas, q)
	}
	return quotas, kerr.ErrorForCode(resp.ErrorCode)
}

// CoversTopic reports whether an ACL applies to a topic.
func CoversTopic(a controller.ACL, topic string) bool {
	return a.Type == kmsg.ACLResourceTypeTopic && (a.Name == topic || a.Name == "*" || moved.IsWide(a) && strings.HasPrefix(topic, a.Name))
}

// RelevantItems removes the ACLs of what the link leaves out, and those that would make the
// source's administrators ours.
func RelevantItems(s *session.Session, items linkmeta.Items, mirrors []mirror.Topic) linkmeta.Items {
	view, wanted := s.View(), s.TopicFilter()
	wantedGroup, _ := linkapi.Filter(s.Link.Groups, nil) // checkSettings has compiled them
	var own []string
	for _, t := range view.Topics() {
		if m := view.Mirrors[t.Name]; !t.Internal && m.Link != s.Link.Name && !m.MovedIn(s.Link) {
			own = append(own, t.Name)
		}
	}
	maps.DeleteFunc(items, func(key string, _ json.RawMessage) bool {
		a, _ := moved.ACLOf(key)
		switch ours := slices.IndexFunc(own, func(topic string) bool { return CoversTopic(a, topic) }); {
		case a.Type == kmsg.ACLResourceTypeCluster && a.Operation != kmsg.ACLOperationIdempotentWrite && a.Permission == kmsg.ACLPermissionTypeAllow:
			s.Note("the ACL that allows %s to %s the cluster is not copied", a.Principal, a.Operation)
			return true
		case a.Type != kmsg.ACLResourceTypeTopic:
			return a.Type == kmsg.ACLResourceTypeGroup && !moved.IsWide(a) && !wantedGroup(a.Name)
		case ours >= 0 && !moved.IsWide(a), a.Name != "*" && !wanted(a.Name) && !slices.ContainsFunc(mirrors, func(m mirror.Topic) bool { return CoversTopic(a, m.Topic) }):
			return true
		case ours >= 0:
			s.Note("the source's ACL of %s on %q also covers topics of this cluster, such as %s; --skip acls copies none", a.Principal, a.Name, own[ours])
		}
		return false
	})
	return items
}

// PlanItems returns what to change here for the source's items, and the link's new records.
func PlanItems(s *session.Session, items linkmeta.Items, complete []string) (changes []itemChange, records map[string]linkmeta.Item) {
	view := s.View()
	planner := ItemPlanner{Findings: &s.Findings, link: s.Link, local: view.LocalItems(), copied: session.CopiedItems(s), mirrors: view.Mirrors, others: findOtherLinks(view, s.Link)}
	for _, b := range view.Brokers {
		if view.Stores(b) && b.State != controller.Gone {
			planner.brokers++
		}
	}
	return planner.Plan(items, complete)
}

// SyncItems copies the source's items once.
func SyncItems(ctx context.Context, s *session.Session) error {
	items, complete := SourceItems(ctx, s, s.Mirrors())
	changes, records := PlanItems(s, items, complete)
	return storeItems(ctx, s, changes, records)
}

func storeItems(ctx context.Context, s *session.Session, changes []itemChange, records map[string]linkmeta.Item) error {
	if err := s.Put(ctx, recordsAhead(s.Link.Name, changes, session.CopiedItems(s))...); err != nil {
		return err
	}
	for _, key := range ApplyItems(ctx, s, changes) {
		delete(records, key)
	}
	var objects []controller.ObjectChange
	for _, item := range records {
		if name, ok := strings.CutPrefix(item.Key, linkapi.Topology+" "); ok {
			gone := linkmeta.Finding{Topology: name, Text: item.Key + " was undeployed at the source, so it starts here only with sluice deploy"}.Change(s.Link.Name + "/" + item.Key)
			if item.Value != nil {
				gone.Value = nil
			}
			objects = append(objects, gone)
		}
		objects = append(objects, item.Change(s.Link.Name))
	}
	if err := s.Put(ctx, objects...); err != nil {
		return err
	}
	return cmp.Or(copyGrowthFloors(ctx, s), useKeptSubsystems(ctx, s))
}

// useKeptSubsystems starts the services that act on kept items, so that they run at the failover.
func useKeptSubsystems(ctx context.Context, s *session.Session) error {
	for key, item := range session.CopiedItems(s) {
		name, _ := linkmeta.SplitKey(key)
		if kind, declared := inventory.KindOf(name); declared && item.Kept != nil && kind.Mark != "" {
			if err := s.Control().Use(ctx, controller.Mark(kind.Mark)); err != nil {
				return err
			}
		}
	}
	return nil
}

// ApplyItems returns the keys that it could not change.
func ApplyItems(ctx context.Context, s *session.Session, changes []itemChange) (failed []string) {
	first, then := restrictionsFirst(changes)
	return append(applyConcurrently(ctx, s, first), applyConcurrently(ctx, s, then)...)
}

func applyConcurrently(ctx context.Context, s *session.Session, changes []itemChange) (failed []string) {
	for i, err := range cluster.Concurrently(changes, func(c itemChange) error { return c.apply(ctx, s.Control()) }) {
		if err == nil {
			continue
		}
		if failed = append(failed, changes[i].key); errors.As(err, new(*controller.Refusal)) {
			s.Note("%s is not copied: %s", changes[i].key, err)
		} else {
			s.Fail("", fmt.Errorf("copy %s: %w", changes[i].key, err))
		}
	}
	return failed
}

func (c itemChange) apply(ctx context.Context, control controller.Ref) error {
	switch kind, name, _ := strings.Cut(c.key, " "); kind {
	case linkapi.ACL:
		for some := range slices.Chunk(c.split.Keep, aclsAtOnce) { // apart, as a refused creation would not stop the deletion
			if err := controller.FirstError(control.AlterACLs(ctx, controller.AlterACLs{Create: some})); err != nil {
				return fmt.Errorf("keep it on the writable topics: %w", err)
			}
		}
		q := controller.AlterACLs{Create: make([]controller.ACL, 1)}
		if err := json.Unmarshal([]byte(name), &q.Create[0]); err != nil {
			return err
		}
		if c.value == nil {
			q.Create, q.Delete = nil, q.Create
		}
		return controller.FirstError(control.AlterACLs(ctx, q))
	case linkapi.Quota:
		values, removed, err := decodeChange[*float64](c)
		q := controller.QuotaAlteration{Values: values}
		if err = cmp.Or(err, json.Unmarshal([]byte(name), &q.Entity)); err != nil {
			return err
		}
		for _, name := range removed {
			q.Values[name] = nil
		}
		return controller.FirstError(control.AlterQuotas(ctx, []controller.QuotaAlteration{q}, false))
	case linkapi.User:
		set, removed, err := decodeChange[scram.Credential](c)
		if err = cmp.Or(err, checkCredentials(set)); err != nil {
			return err
		}
		return controller.FirstError(control.AlterUsers(ctx, controller.AlterUsers{Users: []controller.UserAlteration{{Name: name, Set: set, Delete: removed}}, DecoyKey: rand.Text()}))
	case linkapi.Standby:
		return control.AlterObjects(ctx, controller.ObjectChange{Kind: linkmeta.StandbyKind, Name: name, Value: c.value})
	case inventory.BrokerConfig:
		op := controller.ConfigOp{Name: name, Op: controller.Delete}
		if c.value != nil {
			op.Op = controller.Set
			if err := json.Unmarshal(c.value, &op.Value); err != nil {
				return err
			}
		}
		all := controller.Resource{Kind: controller.BrokerResource}
		return controller.FirstError(control.AlterConfigs(ctx, []controller.Alteration{{Resource: all, Ops: []controller.ConfigOp{op}}}, false))
	default:
		return PutItems(ctx, control, inventory.Item{Kind: kind, Name: name, Value: c.value})
	}
}

// PutItems stores items, and returns the first refusal.
func PutItems(ctx context.Context, control controller.Ref, items ...inventory.Item) error {
	refusals, err := control.PutItems(ctx, items)
	return cmp.Or(err, cmp.Or(refusals...))
}

// decodeChange reads an item that is a JSON object, and finds the fields that it has lost.
func decodeChange[V any](c itemChange) (set map[string]V, removed []string, err error) {
	var old, fields map[string]V
	if c.value != nil {
		err = json.Unmarshal(c.value, &fields)
	}
	_ = json.Unmarshal(c.old, &old) // a new item has none
	for name := range old {
		if _, stays := fields[name]; !stays {
			removed = append(removed, name)
		}
	}
	return maps.Collect(maps.All(fields)), removed, err
}

func checkCredentials(set map[string]scram.Credential) error {
	for mechanism, c := range set {
		keyBytes := 32 * (1 + slices.Index(linkmeta.Mechanisms, mechanism))
		if keyBytes == 0 || len(c.StoredKey) != keyBytes || len(c.ServerKey) != keyBytes || len(c.Salt) == 0 || len(c.Salt) > scram.MaxSaltBytes ||
			c.Iterations < scram.MinIterations || c.Iterations > scram.MaxIterations {
			return fmt.Errorf("its credential for %.20q is malformed, or has not %d to %d iterations; create the user with sluice user create", mechanism, scram.MinIterations, scram.MaxIterations)
		}
	}
	return nil
}

// copyGrowthFloors raises the mirrors' floors to the source's. Unlike items they are never compared:
// each side raises its own in a recovery.
func copyGrowthFloors(ctx context.Context, s *session.Session) error {
	var items []inventory.Item
	view := s.View()
	for _, m := range s.Mirrors(linkapi.Mirroring) {
		if floor := s.Export.GrowthFloors[m.Topic]; floor > int64(view.GrowthFloor(m.ID)) {
			items = append(items, inventory.Item{Kind: inventory.GrowthFloor, Name: m.Topic, Value: linkmeta.JSON(floor)})
		}
	}
	_, err := s.Control().PutItems(ctx, items)
	return err
}

// addGroupConfigs adds an item for each of the link's groups that has configs at the source. It
// reports whether a copied item that it has not added is gone there.
func addGroupConfigs(ctx context.Context, s *session.Session, items linkmeta.Items) (complete bool) {
	if s.Skips("groups") {
		return false
	}
	var copied []string
	for key := range session.CopiedItems(s) {
		if kind, name := linkmeta.SplitKey(key); kind == inventory.GroupConfig {
			copied = append(copied, name)
		}
	}
	groups, err := s.Source.GroupConfigs.Read(ctx, s.Source, session.GroupFilter(s.Link), copied)
	if err != nil {
		s.Fail("", finding.AtSource("read group configs", err))
		return false
	}
	for group, values := range groups.Configs {
		usable, refused := settings.UsableForGroup(values, s.Broker().Catalog.Settings().Configs)
		for name, err := range refused {
			s.Note("group %s: config %s=%s is not copied: %s", group, name, values[name], err)
		}
		for name := range usable {
			if warning := configs.Group.Warning(name); warning != "" {
				s.Note("group %s: config %s", group, warning)
			}
		}
		if len(usable) > 0 {
			items[linkmeta.Key(inventory.GroupConfig, group)] = linkmeta.JSON(usable)
		}
	}
	noteUnreadGroups(&s.Findings, groups)
	return groups.Configs != nil && !slices.ContainsFunc(copied, func(group string) bool { return groups.Unread[group] != nil })
}

// noteUnreadGroups adds no problem: a link works without the right to read group configs.
func noteUnreadGroups(found *finding.Findings, groups settings.Groups) {
	var denied []string
	for group, err := range groups.Unread {
		if errors.Is(err, kerr.GroupAuthorizationFailed) {
			denied = append(denied, group)
		} else {
			found.Note("group %s: its configs are not copied: %s", group, finding.AtSource("DescribeConfigs", err))
		}
	}
	for _, names := range finding.NameLists(denied) {
		found.Note("the link may not read the group configs of %s, so they are not copied; grant it DescribeConfigs on the groups at the source", names)
	}
	if groups.Unlisted {
		found.Note("the configs of groups without members and offsets are not copied; listing them takes Kafka 4.1, and DescribeConfigs on the cluster")
	}
}
