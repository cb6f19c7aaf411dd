package restore

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// scanner makes the plan's topics from what the source and the cluster have. It changes neither, so a dry run ends with it.
type scanner struct {
	plan        *plan
	progress    *progress
	cluster     *metadata.Cluster
	peers       *peer.Client
	tier        *tierstore.Tier
	tierOptions tierstore.Options
	catalogs    catalog.Store
	ends        logEnds
}

// scan finds what the store and the cluster have of each partition, and plans the restore.
func (sv *scanner) scan(ctx context.Context) error {
	if err := lineage.CheckFixedGap(sv.plan.OffsetGap, sv.plan.KeepOffsets); err != nil {
		return tierapi.Refusal("%v", err)
	}
	if err := sv.chooseTopics(); err != nil {
		return err
	}
	sv.plan.keepDeleted()
	for _, t := range sv.plan.topics {
		if err := sv.meet(ctx, t); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context) error{sv.findPartitions, sv.findLowered, sv.comparePartitions, sv.findTrims, sv.plan.checkStops, sv.reconcileTopics, sv.plan.findFirstOffsets} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	for _, t := range sv.plan.topics {
		if len(sv.plan.Topics) > 0 && sv.plan.before.Order == nil && (t.action == create || t.action == replace) {
			sv.plan.Created = append(sv.plan.Created, t.ID)
		}
	}
	sv.plan.notePasswords(catalog.Carried(sv.cluster.View().Items(), sv.plan.source.Backup), sv.plan.items())
	sv.plan.noteTokens()
	for _, lacked := range sv.plan.source.Unused {
		if sv.plan.Whole {
			addf(&sv.plan.report.Lost, "the source itself lacked %s; --source restores from there", lacked)
		}
	}
	earlier, now := sv.readEarlierRestores(ctx), time.Now()
	exact := sv.plan.source.stops != nil && len(sv.plan.source.Point.Offline) == 0
	for _, p := range sv.plan.partitions() {
		exact = exact && p.reached <= p.newest().Next
	}
	for _, t := range sv.plan.topics {
		sv.plan.reportUnknownEnd(t)
		for _, p := range t.partitions {
			t.plan(p, sv.plan.gaps(t, p, earlier, now), sv.plan.Newer, exact)
			p.describeTrim(&sv.plan.report)
			if sv.plan.KeepOffsets && t.stored && p.row.NotUploaded > 0 && sv.plan.before.Order == nil {
				return tierapi.Refusal("%d offsets of %s-%d were not uploaded, and --keep-offsets would give them to other records; repeat without it", p.row.NotUploaded, t.Name, p.Index)
			}
		}
	}
	return nil
}

func (sv *scanner) chooseTopics() error {
	live, deleted := sv.plan.source.Topics, sv.plan.source.Deleted
	if len(sv.plan.Topics) > 0 && sv.plan.source.In == sv.plan.before.State.Current().ID {
		live, deleted = nil, sv.plan.before.Tombstones(sv.cluster.Grace(sv.plan.before), time.Now())
	}
	if sv.plan.Created != nil { // not those that this restore has replaced
		deleted = slices.DeleteFunc(slices.Clone(deleted), func(d controller.DeletedTopic) bool { return !slices.Contains(sv.plan.Created, d.ID) })
	}
	for _, t := range live {
		if len(sv.plan.Topics) == 0 || sv.plan.names(t) {
			sv.plan.topics = append(sv.plan.topics, &topicPlan{TopicSpec: t, stored: sv.plan.source.Backup || t.Tiered()})
		}
	}
	for _, name := range sv.plan.Topics {
		named := func(t controller.TopicSpec) bool { return t.Name == name || t.ID.String() == name }
		if slices.ContainsFunc(sv.plan.topics, func(t *topicPlan) bool { return named(t.TopicSpec) }) {
			continue
		}
		var choices []string
		for _, d := range deletedNamed(deleted, name) {
			addf(&choices, "%s (deleted %s)", d.ID, tierapi.Timestamp(time.UnixMilli(d.At)))
			sv.plan.topics = append(sv.plan.topics, &topicPlan{TopicSpec: d.TopicSpec, deleted: &d, stored: true})
		}
		switch _, exists := sv.plan.before.Topic(name); {
		case len(choices) > 1:
			return tierapi.Refusal("several topics %s were deleted; name one by its id: %s", name, strings.Join(choices, ", "))
		case len(choices) == 0 && exists && live == nil:
			return tierapi.Refusal("topic %s exists already, and no deleted one has that name; to get trimmed or expired records back, see docs/operate/recover.md#restore-from-backup-files", name)
		case len(choices) == 0:
			return tierapi.Refusal("the catalog in %s has no topic %.250q; a deleted one is kept for --tier-backup-grace, and --source names another cluster", sv.plan.Source, name)
		}
	}
	return nil
}

// meet decides on a topic by what the cluster has under its name. One that is kept is compared later.
func (sv *scanner) meet(ctx context.Context, t *topicPlan) error {
	t.mirror = sv.plan.Whole && sv.plan.isMirror(t.ID)
	t.addPartitions(absent)
	here, exists := sv.cluster.View().Topic(t.Name) // clients may have created it while the store was watched
	role := inventory.RoleOf(t.Name)
	recovered, idTaken := sv.cluster.View().TopicByID(t.ID)
	switch {
	case idTaken && recovered.Name != t.Name: // a repair has lost its name
		if !sv.plan.AcceptLoss {
			return tierapi.Refusal("a repair has kept records of topic %s as %s. Delete that topic to get the tier's, or keep it with sluice restore --from-tier --accept-loss", t.Name, recovered.Name)
		}
		t.action = leave
		t.partitions[0].row.Problem = "this cluster has a part of it as " + recovered.Name
	case exists && here.ID == t.ID && !markerOf(sv.plan.before, t.ID).Created:
		t.action = keep
		t.shrunk = sv.plan.Newer && t.stored && int(t.Partitions) < len(here.Partitions)
		for _, p := range t.partitions[:min(len(t.partitions), len(here.Partitions))] {
			p.standing = leaderless
		}
	case role == inventory.Schemas && !t.stored: // an empty one would make sinks reject every restored id
		t.action = leave
		t.partitions[0].row.Problem = "the tier holds schemas only with --tier-backup, so records with their ids cannot be decoded; mirror this topic from a standby or a restored backup before anything is registered"
	case !exists || here.ID == t.ID:
		t.action = create
	case sv.plan.Same && !sv.plan.Newer, !t.stored:
		t.action, t.partitions = keep, nil
	case sv.plan.Same && sv.plan.sourceDeleted(here):
		t.action = replace
	case !mayHaveRecords(ctx, sv.ends, here):
		t.action = create // see createInPlace
	case sv.plan.mayDrop(here):
		t.action = create
		sv.plan.noteDropped(here)
	case sv.plan.AcceptLoss:
		t.action = leave
		t.partitions[0].row.Problem = "this cluster has another topic of that name"
	default:
		return topicExists(t.Name)
	}
	return nil
}

func (sv *scanner) findPartitions(ctx context.Context) error {
	// The node's own Tier does not know the source's incarnations yet.
	options := sv.tierOptions
	options.Spill = tierstore.SpillOptions{} // that disk space has one owner
	store, sources := tierstore.New(options), catalog.IDsOf(sv.plan.source.Incarnations)
	store.Configure(tierstore.Settings{Incarnations: metadata.Usable(sv.plan.source.Incarnations)})
	topics := map[controller.TopicID]*topicPlan{}
	for _, t := range sv.plan.topics {
		topics[t.ID] = t
	}
	all := sv.plan.partitions()
	sv.progress.show("reading the manifests", len(all))
	return task.Each(all, parallelRequests, func(_ int, p *partitionPlan) (err error) {
		defer sv.progress.done.Add(1)
		t := topics[p.Topic]
		err = p.find(ctx, store, t, sv.plan.source.holders(p.Place, sources))
		sv.plan.source.describe(t, p)
		p.describeDeleted(t.deleted, sv.plan.before.Lineage.Current().ID)
		p.saved = sv.plan.source.savedState(p)
		return err
	})
}

// comparePartitions finds the standing of the partitions that the cluster has.
func (sv *scanner) comparePartitions(ctx context.Context) error {
	waiting := map[peer.Place]*partitionPlan{}
	for _, p := range sv.plan.partitions() {
		if p.standing == leaderless {
			waiting[p.Place] = p
		}
	}
	sv.progress.show("comparing the cluster with the tier", len(waiting))
	var answered []*partitionPlan
	_ = backoff.Retry(ctx, retry.For(peer.LeadersWait), func() error { // those that stay without a leader are reported
		var q peer.Request
		for at, p := range waiting {
			q.Comparisons = append(q.Comparisons, peer.Comparison{Place: at, Last: p.newest().Last, Reached: p.reached, Lowered: p.lowered})
		}
		reports, _ := sv.peers.AskAll(ctx, peer.WorkTimeout, q)
		for _, node := range reports {
			for _, c := range node.Compared {
				if p := waiting[c.Place]; p != nil {
					p.local = c
					answered = append(answered, p)
					delete(waiting, c.Place)
				}
			}
		}
		if len(waiting) > 0 {
			return partition.ErrNotLeader
		}
		return nil
	})
	return cmp.Or(ctx.Err(), task.Each(answered, parallelRefills, func(_ int, p *partitionPlan) error {
		defer sv.progress.done.Add(1)
		return p.compare(ctx, sv.plan.NewerPoint)
	}))
}

func (sv *scanner) reconcileTopics(ctx context.Context) error {
	// A node that has missed the deletion would take its old log for that of the new topic, which has the same id.
	allAnswer := sync.OnceValue(func() error { return sv.peers.AwaitAll(ctx, peer.LeadersWait, peer.ReportTimeout, peer.Request{}) })
	var conflicts []string
	remedy := "Delete such a topic here"
	for _, t := range sv.plan.topics {
		if _, begun := sv.plan.before.TopicByID(t.ID); !begun && (t.action == create || t.action == replace) {
			if err := allAnswer(); err != nil && !sv.plan.DryRun {
				return tierapi.Refusal("every node must run, with --tier, to restore a topic: %v", err)
			}
		}
		if t.action != keep || !sv.plan.Whole {
			continue
		}
		conflict := t.reconcile()
		if sv.plan.Rehearse && inventory.RoleOf(t.Name) == inventory.Schemas && len(t.partitions) > 0 && t.partitions[0].standing == diverged {
			t.action, conflict = replace, "" // a rehearsal takes writes, and its registry has noted the restore
		}
		if sv.plan.Rehearse && slices.ContainsFunc(t.partitions, t.stages) {
			t.action = keep
			addf(&sv.plan.report.Notes, "topic %s does not catch up: it has records that the source had deleted, and only a real restore joins them with newer ones", t.Name)
		}
		if t.action == replace && allAnswer() != nil {
			t.action, conflict = keep, fmt.Sprintf("the tier has newer records of %s, for which every node must run: %v", t.Name, allAnswer())
		}
		if conflict != "" {
			conflicts = append(conflicts, conflict)
			if inventory.RoleOf(t.Name) != inventory.Records { // sluice keeps its own state there
				remedy = "Restore into empty nodes"
			}
		}
	}
	if len(conflicts) > 0 && !sv.plan.AcceptLoss && !sv.plan.Rehearse && !sv.plan.DryRun {
		return tierapi.Refusal("%s (topics like that: %d; --dry-run names them). %s to get the tier's, or keep this cluster's with sluice restore --from-tier --accept-loss", conflicts[0], len(conflicts), remedy)
	}
	return nil
}

// deletedNamed returns the deleted topics that a name or id may mean. One that was never written to,
// as when a client has created it again, counts only if there is no other.
func deletedNamed(all []controller.DeletedTopic, name string) []controller.DeletedTopic {
	var used, unused []controller.DeletedTopic
	for _, d := range all {
		switch {
		case d.Name != name && d.ID.String() != name:
		case endsKnown(d) && !slices.ContainsFunc(d.Logs, func(l controller.DeletedPartition) bool { return l.Next > 0 }):
			unused = append(unused, d)
		default:
			used = append(used, d)
		}
	}
	if len(used) == 0 {
		return unused
	}
	return used
}

// findLowered finds the topics whose retention the source has lowered, so that their leaders are asked what that would delete.
func (sv *scanner) findLowered(context.Context) error {
	for _, t := range sv.plan.topics {
		here, exists := sv.plan.before.TopicByID(t.ID)
		if !exists || !sv.plan.Newer || !sv.plan.keepsRecords(t.TopicSpec) {
			continue
		}
		source := retentionConfigs(sv.plan.source.Defaults, t.Configs)
		if t.laxer = laxer(retentionConfigs(sv.cluster.Inherited(sv.plan.before), here.Configs), source); len(t.laxer) > 0 {
			for _, p := range t.partitions {
				p.lowered = source
			}
		}
	}
	return nil
}

// findTrims finds the records that only the cluster still has, and keeps the retention that they need.
func (sv *scanner) findTrims(ctx context.Context) error {
	for _, t := range sv.plan.topics {
		if !sv.plan.keepsRecords(t.TopicSpec) {
			continue
		}
		for _, p := range t.partitions {
			if p.standing == absent && sv.plan.before.Order != nil { // an earlier attempt may have deleted the log
				staged, err := findStaged(ctx, sv.tier, sv.cluster.View(), p.Place, t.Name)
				if err != nil {
					return err
				}
				p.trimmed = tierstore.Span{First: staged.First, End: min(staged.End, p.start())}
			} else if t.stored && (p.standing == equal || p.standing == behind) {
				p.findTrim()
			}
		}
		sv.plan.keepRetention(t)
	}
	return nil
}

func (sv *scanner) readEarlierRestores(ctx context.Context) (e earlierRestores) {
	e.deleted = sv.plan.before.Tombstones(sv.cluster.Grace(sv.plan.before), time.Now())
	for _, c := range sv.plan.source.family {
		if thisOne := c.Written.IsZero() && c.Dir == sv.plan.before.State.Current().ID; !thisOne && slices.Contains(c.Replaces, sv.plan.source.In) {
			s, _ := readSource(ctx, sv.catalogs, sv.plan.source.family, c.Dir)
			e.clusters, e.deleted = append(e.clusters, s), append(e.deleted, s.Deleted...)
		}
	}
	return e
}
