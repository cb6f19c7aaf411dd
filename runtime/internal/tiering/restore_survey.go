package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// survey finds what the store and the cluster have of each partition, and plans the restore.
func (r *restorer) survey(ctx context.Context) error {
	if err := lineage.CheckFixedGap(r.OffsetGap, r.KeepOffsets); err != nil {
		return refusal("%v", err)
	}
	if err := r.chooseTopics(); err != nil {
		return err
	}
	r.keepDeleted()
	for _, t := range r.topics {
		if err := r.meet(ctx, t); err != nil {
			return err
		}
	}
	for _, step := range []func(context.Context) error{r.findPartitions, r.findLowered, r.comparePartitions, r.findTrims, r.checkStops, r.reconcileTopics, r.findFirstOffsets} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	for _, t := range r.topics {
		if len(r.Topics) > 0 && r.before.order == nil && (t.action == create || t.action == replace) {
			r.Created = append(r.Created, t.ID)
		}
	}
	r.notePasswords(carried(r.view().Items(), r.source.Backup), r.items())
	r.noteTokens()
	for _, lacked := range r.source.Unused {
		if r.Whole {
			addf(&r.report.Lost, "the source itself lacked %s; --source restores from there", lacked)
		}
	}
	earlier, now := r.readEarlierRestores(ctx), time.Now()
	exact := r.source.stops != nil && len(r.source.Point.Offline) == 0
	for _, p := range r.partitions() {
		exact = exact && p.reached <= p.newest().Next
	}
	for _, t := range r.topics {
		r.reportUnknownEnd(t)
		for _, p := range t.parts {
			t.plan(p, r.gaps(t, p, earlier, now), r.Newer, exact)
			p.describeTrim(&r.report)
			if r.KeepOffsets && t.stored && p.row.NotUploaded > 0 && r.before.order == nil {
				return refusal("%d offsets of %s-%d were not uploaded, and --keep-offsets would give them to other records; repeat without it", p.row.NotUploaded, t.Name, p.Index)
			}
		}
	}
	return nil
}

func (r *restorer) partitions() (all []*partitionPlan) {
	for _, t := range r.topics {
		all = append(all, t.parts...)
	}
	return all
}

func (r *restorer) chooseTopics() error {
	live, deleted := r.source.Topics, r.source.Deleted
	if len(r.Topics) > 0 && r.source.In == r.before.state.current().ID {
		live, deleted = nil, r.before.tombstones(r.grace(r.before), time.Now())
	}
	if r.Created != nil { // not those that this restore has replaced
		deleted = slices.DeleteFunc(slices.Clone(deleted), func(d controller.DeletedTopic) bool { return !slices.Contains(r.Created, d.ID) })
	}
	for _, t := range live {
		if len(r.Topics) == 0 || r.names(t) {
			r.topics = append(r.topics, &topicPlan{TopicSpec: t, stored: r.source.Backup || t.Tiered()})
		}
	}
	for _, name := range r.Topics {
		named := func(t controller.TopicSpec) bool { return t.Name == name || t.ID.String() == name }
		if slices.ContainsFunc(r.topics, func(t *topicPlan) bool { return named(t.TopicSpec) }) {
			continue
		}
		var choices []string
		for _, d := range deletedNamed(deleted, name) {
			addf(&choices, "%s (deleted %s)", d.ID, timestamp(time.UnixMilli(d.At)))
			r.topics = append(r.topics, &topicPlan{TopicSpec: d.TopicSpec, deleted: &d, stored: true})
		}
		switch _, exists := r.before.Topic(name); {
		case len(choices) > 1:
			return refusal("several topics %s were deleted; name one by its id: %s", name, strings.Join(choices, ", "))
		case len(choices) == 0 && exists && live == nil:
			return refusal("topic %s exists already, and no deleted one has that name; to get trimmed or expired records back, see docs/operate/recover.md#restore-from-backup-files", name)
		case len(choices) == 0:
			return refusal("the catalog in %s has no topic %.250q; a deleted one is kept for --tier-backup-grace, and --source names another cluster", r.Source, name)
		}
	}
	return nil
}

// meet decides on a topic by what the cluster has under its name. One that is kept is compared later.
func (r *restorer) meet(ctx context.Context, t *topicPlan) error {
	t.mirror = r.Whole && r.isMirror(t.ID)
	t.addParts(absent)
	here, exists := r.view().Topic(t.Name) // clients may have created it while the store was watched
	role := inventory.RoleOf(t.Name)
	recovered, idTaken := r.view().TopicByID(t.ID)
	switch {
	case idTaken && recovered.Name != t.Name: // a repair has lost its name
		if !r.AcceptLoss {
			return refusal("a repair has kept records of topic %s as %s. Delete that topic to get the store's, or keep it with sluice restore --from-tier --accept-loss", t.Name, recovered.Name)
		}
		t.action = leave
		t.parts[0].row.Problem = "this cluster has a part of it as " + recovered.Name
	case exists && here.ID == t.ID && !r.before.marker(t.ID).Created:
		t.action = keep
		t.shrunk = r.Newer && t.stored && int(t.Partitions) < len(here.Partitions)
		for _, p := range t.parts[:min(len(t.parts), len(here.Partitions))] {
			p.standing = unled
		}
	case role == inventory.Schemas && !t.stored: // an empty one would make sinks reject every restored id
		t.action = leave
		t.parts[0].row.Problem = "the tier holds schemas only with --tier-backup, so records with their ids cannot be decoded; mirror this topic from a standby or a restored backup before anything is registered"
	case !exists || here.ID == t.ID:
		t.action = create
	case r.Same && !r.Newer, !t.stored:
		t.action, t.parts = keep, nil
	case r.Same && r.sourceDeleted(here):
		t.action = replace
	case !r.mayHaveRecords(ctx, here):
		t.action = create // see createInPlace
	case r.mayDrop(here):
		t.action = create
		r.noteDropped(here)
	case r.AcceptLoss:
		t.action = leave
		t.parts[0].row.Problem = "this cluster has another topic of that name"
	default:
		return topicExists(t.Name)
	}
	return nil
}

// sourceDeleted reports that a topic which the source lacks was in one of its earlier catalogs.
func (r *restorer) sourceDeleted(t *controller.Topic) bool {
	return r.Newer && r.source.descendsFrom(r.before) && (t.Partitions[0].Created < r.before.progress.Epoch ||
		slices.ContainsFunc(r.source.Deleted, func(d controller.DeletedTopic) bool { return d.ID == t.ID }))
}

// isMirror reports whether a link will own a topic after the restore.
func (r *restorer) isMirror(id controller.TopicID) bool {
	o, _ := r.before.Object(linkapi.MirrorKind, id.String())
	at, found := slices.BinarySearchFunc(r.source.Items, inventory.Item{Kind: linkapi.MirrorKind, Name: id.String()}, inventory.Compare)
	if found && r.Newer {
		o.Value = r.source.Items[at].Value
	}
	var m linkapi.MirrorPolicy
	return json.Unmarshal(o.Value, &m) == nil && m.State != linkapi.Promoted
}

func (at place) in(topic string, backup bool) tiered.Partition {
	return tiered.Partition{Name: partition.ID{Topic: topic, Index: at.Index}.String(), TopicID: at.Topic, Index: at.Index, Backup: backup}
}

func (r *restorer) findPartitions(ctx context.Context) error {
	// The node's own Tier does not know the source's incarnations yet.
	options := r.Options.Options
	options.Spill = tiered.SpillOptions{} // that disk space has one owner
	store, sources := tiered.New(options), idsOf(r.source.Incarnations)
	store.Configure(tiered.Settings{Incarnations: usable(r.source.Incarnations)})
	topics := map[controller.TopicID]*topicPlan{}
	for _, t := range r.topics {
		topics[t.ID] = t
	}
	all := r.partitions()
	r.show("reading the manifests", len(all))
	return task.Each(all, parallelPartitions, func(_ int, p *partitionPlan) (err error) {
		defer r.done.Add(1)
		t := topics[p.Topic]
		err = p.find(ctx, store, t, r.source.holders(p.place, sources))
		r.source.describe(t, p)
		p.describeDeleted(t.deleted, r.before.lineage.Current().ID)
		p.saved = r.source.savedState(p)
		return err
	})
}

// savedState is empty if the store lacks records of p: their writers then have to send what they still have.
func (s *source) savedState(p *partitionPlan) partition.SavedState {
	if p.row.Problem != "" || p.reached > p.newest().Next {
		return partition.SavedState{}
	}
	return catalog.MergeStates(s.stops, catalog.Partition(p.place))
}

// holders returns those of dirs, newest first, that may have a partition's records. One that was empty at
// a point of the newest has no manifest there, which would hide what a discarded clone has left in the others.
func (s *source) holders(at place, dirs []tiered.IncarnationID) []tiered.IncarnationID {
	point, known := s.Point.Range(at.Topic, at.Index)
	_, offline := s.Point.FindOffline(at.Topic, at.Index)
	if known && !offline && point.End == 0 && len(s.Unused) == 0 && s.Point.At.After(time.UnixMicro(s.Incarnations[0].Since)) {
		return dirs[:1]
	}
	return dirs
}

// find looks for the store's copies of p.
func (p *partitionPlan) find(ctx context.Context, store *tiered.Tier, t *topicPlan, sources []tiered.IncarnationID) (err error) {
	if t.Tiered() {
		p.tier, err = store.Find(ctx, p.in(t.Name, false), sources)
	}
	if t.stored && err == nil {
		p.backup, err = store.Find(ctx, p.in(t.Name, true), sources)
	}
	if p.tier.Found() && p.backup.Next <= p.tier.Next {
		p.backup = tiered.Recoverable{}
	}
	return err
}

// describe adds what the catalog and the stopped nodes say of a partition.
func (s *source) describe(t *topicPlan, p *partitionPlan) {
	p.point, _ = s.Point.Range(t.ID, p.Index)
	outage, offline := s.Point.FindOffline(t.ID, p.Index)
	if offline {
		p.offlineSince = cmp.Or(outage.Since, p.newest().Written)
	}
	p.newerThanPoint = p.point.End == 0 && !s.Point.At.IsZero() && t.deleted == nil
	if all := s.HighWatermarks[t.Name]; int(p.Index) < len(all) && t.deleted == nil {
		p.highest = all[p.Index]
	}
	if s.stops == nil {
		p.reached = max(p.highest, p.newest().Reached)
	}
	for _, stop := range s.stops {
		p.reached = max(p.reached, stop.Ends[t.ID][p.Index])
	}
	p.endKnown = t.deleted == nil && !offline && s.provesEnd(p)
	p.row.Problem = cmp.Or(p.row.Problem, p.tier.Problem, p.backup.Problem)
	if p.row.Problem == "" && s.Backup && !s.Point.At.IsZero() && p.point.End > max(p.point.Start, p.newest().Next) {
		p.row.Problem = fmt.Sprintf("it was uploaded up to offset %d, and the store no longer has that", p.point.End-1)
	}
}

// comparePartitions finds the standing of the partitions that the cluster has.
func (r *restorer) comparePartitions(ctx context.Context) error {
	waiting := map[place]*partitionPlan{}
	for _, p := range r.partitions() {
		if p.standing == unled {
			waiting[p.place] = p
		}
	}
	r.show("comparing the cluster with the store", len(waiting))
	var answered []*partitionPlan
	_ = persist(ctx, leadersWait, func() error { // those that stay without a leader are reported
		var q PeerRequest
		for at, p := range waiting {
			q.Comparisons = append(q.Comparisons, comparison{at, p.newest().Last, p.reached, p.lowered})
		}
		reports, _ := r.askAll(ctx, workTimeout, q)
		for _, node := range reports {
			for _, c := range node.Compared {
				if p := waiting[c.place]; p != nil {
					p.local = c
					answered = append(answered, p)
					delete(waiting, c.place)
				}
			}
		}
		if len(waiting) > 0 {
			return partition.ErrNotLeader
		}
		return nil
	})
	return cmp.Or(ctx.Err(), task.Each(answered, parallelRefills, func(_ int, p *partitionPlan) error {
		defer r.done.Add(1)
		return p.compare(ctx, r.NewerPoint)
	}))
}

func (p *partitionPlan) compare(ctx context.Context, newer bool) (err error) {
	if p.local.Refilling {
		p.standing = absent
		return nil
	}
	store, ours := p.newest(), p.local.Last
	// Retention on an old copy may have deleted all up to the end of its gap, beyond records that it never had.
	hasStores := p.local.Has && (!newer || ours.End > 0 || p.local.Start < store.End || p.start() >= store.End)
	dropped, err := p.backup.HasAny(ctx, p.local.Dropped, max(p.local.LocalStart, p.tier.Next))
	if err != nil {
		return err
	}
	hasStores = hasStores && !dropped
	hasOurs := ours.End <= store.Next
	if !hasStores && hasOurs {
		if ours.End <= p.tier.Next {
			store = &p.tier
		}
		if hasOurs, err = store.Has(ctx, ours, p.local.Compacted); p.row.Problem != "" {
			err = nil
		}
	}
	p.standing = standingOf(hasStores, hasOurs)
	return err
}

func (r *restorer) reconcileTopics(ctx context.Context) error {
	// A node that has missed the deletion would take its old log for that of the new topic, which has the same id.
	allAnswer := sync.OnceValue(func() error { return r.awaitAll(ctx, leadersWait, reportTimeout, PeerRequest{}) })
	var conflicts []string
	remedy := "Delete such a topic here"
	for _, t := range r.topics {
		if _, begun := r.before.TopicByID(t.ID); !begun && (t.action == create || t.action == replace) {
			if err := allAnswer(); err != nil && !r.DryRun {
				return refusal("every node must run this version, with --tier, to restore a topic: %v", err)
			}
		}
		if t.action != keep || !r.Whole {
			continue
		}
		conflict := t.reconcile()
		if r.Rehearse && inventory.RoleOf(t.Name) == inventory.Schemas && len(t.parts) > 0 && t.parts[0].standing == diverged {
			t.action, conflict = replace, "" // a rehearsal takes writes, and its registry has noted the restore
		}
		if r.Rehearse && slices.ContainsFunc(t.parts, t.stages) {
			t.action = keep
			addf(&r.report.Notes, "topic %s does not catch up: it has records that the source had deleted, and only a real restore joins them with newer ones", t.Name)
		}
		if t.action == replace && allAnswer() != nil {
			t.action, conflict = keep, fmt.Sprintf("the store has newer records of %s, for which every node must run: %v", t.Name, allAnswer())
		}
		if conflict != "" {
			conflicts = append(conflicts, conflict)
			if inventory.RoleOf(t.Name) != inventory.Records { // sluice keeps its own state there
				remedy = "Restore into empty nodes"
			}
		}
	}
	if len(conflicts) > 0 && !r.AcceptLoss && !r.Rehearse && !r.DryRun {
		return refusal("%s (topics like that: %d; --dry-run names them). %s to get the store's, or keep this cluster's with sluice restore --from-tier --accept-loss", conflicts[0], len(conflicts), remedy)
	}
	return nil
}
