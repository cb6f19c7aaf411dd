package link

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
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/sasl"
)

// changesAtOnce is how many small changes are sent concurrently, to share an fsync.
const changesAtOnce = 64

// aclsAtOnce keeps a request to the controller below its size limit.
const aclsAtOnce = 250

// transactionalIDsMax bounds those that a standby keeps in its metadata.
const transactionalIDsMax = 10_000

// sourceItems returns the source's items, and the kinds of which those are all.
func sourceItems(ctx context.Context, s *session, mirrors []mirror) (items linkmeta.Items, complete []string) {
	var acls []controller.ACL
	var quotas []controller.Quota
	read := func(kind, skip, right string, fn func() error) {
		if s.skips(skip) {
			return
		}
		if err := fn(); err == nil {
			complete = append(complete, kind)
		} else if errors.Is(err, kerr.ClusterAuthorizationFailed) {
			s.fail("", fmt.Errorf("the link may not read the source's %s; grant it %s on the cluster, or use --skip %[1]s", skip, right))
		} else if errors.Is(err, kerr.SecurityDisabled) {
			noteUnfollowedACLs(s)
		} else {
			s.fail("", atSource("read "+skip, unlessUnsupported(err)))
		}
	}
	read(linkapi.ACL, "acls", "Describe", func() (err error) { acls, err = readACLs(ctx, s.source); return err })
	read(linkapi.Quota, "quotas", "DescribeConfigs", func() (err error) { quotas, err = readQuotas(ctx, s.source); return err })
	items = linkmeta.AccessItems(acls, quotas)
	if !s.link.Standby {
		if addGroupConfigs(ctx, s, items) {
			complete = append(complete, inventory.GroupConfig)
		}
		for _, m := range mirrors {
			if key := linkmeta.Key(inventory.RemovedEnds, m.Topic); s.export.RemovedEnds[key] != nil {
				items[key] = s.export.RemovedEnds[key]
			}
		}
		return relevantItems(s, items, mirrors), complete
	}
	if err := checkStandby(s); err != nil {
		s.fail("", err)
		return items, complete
	}
	maps.Copy(items, s.export.Secrets.Items)
	if from := s.export.Secrets.WithheldFrom; from != "" {
		s.fail("", fmt.Errorf("the source keeps hosts, links or configs from this link; on the source, run: sluice link allow-standby %q", from))
	}
	complete = append(complete, exportedKinds(s.link, s.export, copiedItems(s))...)
	if addTransactionalIDs(ctx, s, items) {
		complete = append(complete, linkmeta.TransactionalID)
	}
	return items, complete
}

// addTransactionalIDs reports whether it has added all that the link may describe.
func addTransactionalIDs(ctx context.Context, s *session, items linkmeta.Items) bool {
	listed, err := s.source.transactions(ctx)
	if err != nil {
		s.note("%s", atSource("list transactional ids", err))
	}
	ids := listed.TransactionalIDs()
	if len(ids) > transactionalIDsMax {
		s.note("only %d transactional ids are copied; the producers of the others register them again", transactionalIDsMax)
		ids = ids[:transactionalIDsMax]
	}
	for _, id := range ids {
		items[linkmeta.Key(linkmeta.TransactionalID, id)] = linkmeta.Present
	}
	return err == nil
}

func checkStandby(s *session) error {
	switch {
	case !s.link.Standby, s.export.Secrets != nil:
		return nil
	case s.export.Denied != "":
		return invalid("the source keeps its users and topologies from this link; on the source, run: sluice link allow-standby %q", s.export.Denied)
	}
	return invalid("a standby needs a source that is a sluice with links; leave out --standby")
}

func readACLs(ctx context.Context, c *cluster) (acls []controller.ACL, err error) {
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Resources {
		for _, a := range r.ACLs {
			acls = append(acls, controller.ACL{
				Type: r.ResourceType, Name: r.ResourceName, Pattern: r.ResourcePatternType,
				Principal: a.Principal, Host: a.Host, Operation: a.Operation, Permission: a.PermissionType,
			})
		}
	}
	return acls, kerr.ErrorForCode(resp.ErrorCode)
}

func readQuotas(ctx context.Context, c *cluster) (quotas []controller.Quota, err error) {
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

func coversTopic(a controller.ACL, topic string) bool {
	return a.Type == kmsg.ACLResourceTypeTopic && (a.Name == topic || a.Name == "*" || moved.IsWide(a) && strings.HasPrefix(topic, a.Name))
}

// relevantItems removes the ACLs of what the link leaves out, and those that would make the
// source's administrators ours.
func relevantItems(s *session, items linkmeta.Items, mirrors []mirror) linkmeta.Items {
	view, wanted := s.view(), s.topicFilter()
	wantedGroup, _ := linkapi.Filter(s.link.Groups, nil) // checkSettings has compiled them
	var own []string
	for _, t := range view.Topics() {
		if m := view.mirrors[t.Name]; !t.Internal && m.Link != s.link.Name && !m.movedIn(s.link) {
			own = append(own, t.Name)
		}
	}
	maps.DeleteFunc(items, func(key string, _ json.RawMessage) bool {
		a, _ := moved.ACLOf(key)
		switch ours := slices.IndexFunc(own, func(topic string) bool { return coversTopic(a, topic) }); {
		case a.Type == kmsg.ACLResourceTypeCluster && a.Operation != kmsg.ACLOperationIdempotentWrite && a.Permission == kmsg.ACLPermissionTypeAllow:
			s.note("the ACL that allows %s to %s the cluster is not copied", a.Principal, a.Operation)
			return true
		case a.Type != kmsg.ACLResourceTypeTopic:
			return a.Type == kmsg.ACLResourceTypeGroup && !moved.IsWide(a) && !wantedGroup(a.Name)
		case ours >= 0 && !moved.IsWide(a), a.Name != "*" && !wanted(a.Name) && !slices.ContainsFunc(mirrors, func(m mirror) bool { return coversTopic(a, m.Topic) }):
			return true
		case ours >= 0:
			s.note("the source's ACL of %s on %q also covers topics of this cluster, such as %s; --skip acls copies none", a.Principal, a.Name, own[ours])
		}
		return false
	})
	return items
}

// noteFences names copied ACLs that may have been meant to stop the source's producers only.
func noteFences(s *session, mirrors []mirror) {
	for key := range copiedItems(s) {
		if a, ok := moved.ACLOf(key); ok && a.Permission == kmsg.ACLPermissionTypeDeny && (a.Operation == kmsg.ACLOperationWrite || a.Operation == kmsg.ACLOperationAll) &&
			s.view().items()[key] != nil && slices.ContainsFunc(mirrors, func(m mirror) bool { return coversTopic(a, m.Topic) }) {
			s.note("a copied ACL denies %s writing to %q here too; remove it if it was to fence the source", a.Principal, a.Name)
		}
	}
}

// copiedItems returns the link's items by key. The map must not be changed.
func copiedItems(s *session) map[string]linkmeta.Item { return s.view().copied()[s.link.Name] }

func planItems(s *session, items linkmeta.Items, complete []string) (changes []itemChange, records map[string]linkmeta.Item) {
	view := s.view()
	planner := itemPlanner{findings: &s.findings, link: s.link, local: view.items(), copied: copiedItems(s), mirrors: view.mirrors, others: view.otherLinks(s.link)}
	for _, b := range view.Brokers {
		if view.Stores(b) && b.State != controller.Gone {
			planner.brokers++
		}
	}
	return planner.plan(items, complete)
}

func syncItems(ctx context.Context, s *session) error {
	items, complete := sourceItems(ctx, s, s.mirrors())
	changes, records := planItems(s, items, complete)
	return storeItems(ctx, s, changes, records)
}

func storeItems(ctx context.Context, s *session, changes []itemChange, records map[string]linkmeta.Item) error {
	if err := s.put(ctx, recordsAhead(s.link.Name, changes, copiedItems(s))...); err != nil {
		return err
	}
	for _, key := range applyItems(ctx, s, changes) {
		delete(records, key)
	}
	var objects []controller.ObjectChange
	for _, item := range records {
		if name, ok := strings.CutPrefix(item.Key, linkapi.Topology+" "); ok {
			gone := linkmeta.Finding{Topology: name, Text: item.Key + " was undeployed at the source, so it starts here only with sluice deploy"}.Change(s.link.Name + "/" + item.Key)
			if item.Value != nil {
				gone.Value = nil
			}
			objects = append(objects, gone)
		}
		objects = append(objects, item.Change(s.link.Name))
	}
	if err := s.put(ctx, objects...); err != nil {
		return err
	}
	return cmp.Or(copyGrowthFloors(ctx, s), enableKeptFeatures(ctx, s))
}

// enableKeptFeatures does not leave that to the failover, since it needs every node.
func enableKeptFeatures(ctx context.Context, s *session) error {
	for key, item := range copiedItems(s) {
		name, _ := linkmeta.SplitKey(key)
		if kind, declared := inventory.KindOf(name); declared && item.Kept != nil && kind.Feature != "" {
			if err := s.control().Enable(ctx, controller.Feature(kind.Feature)); err != nil {
				return err
			}
		}
	}
	return nil
}

// applyItems returns the keys that it could not change.
func applyItems(ctx context.Context, s *session, changes []itemChange) (failed []string) {
	first, then := restrictionsFirst(changes)
	return append(applyConcurrently(ctx, s, first), applyConcurrently(ctx, s, then)...)
}

func applyConcurrently(ctx context.Context, s *session, changes []itemChange) (failed []string) {
	for i, err := range concurrently(changes, func(c itemChange) error { return c.apply(ctx, s.control()) }) {
		if err == nil {
			continue
		}
		if failed = append(failed, changes[i].key); errors.As(err, new(*controller.Refusal)) {
			s.note("%s is not copied: %s", changes[i].key, err)
		} else {
			s.fail("", fmt.Errorf("copy %s: %w", changes[i].key, err))
		}
	}
	return failed
}

// concurrently returns fn's error for each of list.
func concurrently[T any](list []T, fn func(T) error) []error {
	errs := make([]error, len(list))
	_ = task.Each(list, changesAtOnce, func(i int, v T) error {
		errs[i] = fn(v)
		return nil
	})
	return errs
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
		set, removed, err := decodeChange[controller.Credential](c)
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
		return putItem(ctx, control, inventory.Item{Kind: kind, Name: name, Value: c.value})
	}
}

func putItem(ctx context.Context, control controller.Ref, item inventory.Item) error {
	refusals, err := control.PutItems(ctx, []inventory.Item{item})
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

func checkCredentials(set map[string]controller.Credential) error {
	for mechanism, c := range set {
		keyBytes := 32 * (1 + slices.Index(linkmeta.Mechanisms, mechanism))
		if keyBytes == 0 || len(c.StoredKey) != keyBytes || len(c.ServerKey) != keyBytes || len(c.Salt) == 0 || len(c.Salt) > sasl.MaxSaltBytes ||
			c.Iterations < sasl.MinIterations || c.Iterations > sasl.MaxIterations {
			return fmt.Errorf("its credential for %.20q is malformed, or has not %d to %d iterations; create the user with sluice user create", mechanism, sasl.MinIterations, sasl.MaxIterations)
		}
	}
	return nil
}
