package tiering

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies/configs"
)

// ErrRefused matches the errors of a restore or take-over that the operator has to resolve.
var ErrRefused = errors.New("refused")

func refusal(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// TierRestore asks for the topics of another cluster in the store.
type TierRestore struct {
	// Source is that cluster's directory; it is needed only if there are several.
	Source      string `json:"source,omitempty"`
	DryRun      bool   `json:"dryRun,omitempty"`
	KeepOffsets bool   `json:"keepOffsets,omitempty"`
}

// TierRestored is what a restore has brought back.
type TierRestored struct {
	Source  string `json:"source"`
	Cluster string `json:"cluster"`
	// Changed is when the source last stored a change of its topics or group offsets.
	Changed    time.Time           `json:"changed"`
	Partitions []RestoredPartition `json:"partitions"`
	// Empty are the topics that were not tiered, and so have only their configs.
	Empty []string `json:"empty,omitempty"`
	// Existing are the topics that the cluster has already, as after an earlier restore.
	Existing []string `json:"existing,omitempty"`
	Groups   []string `json:"groups,omitempty"`
	Notes    []string `json:"notes,omitempty"`
}

// RestoredPartition has the records from Start up to End, and continues at Next.
type RestoredPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	Next      int64  `json:"next"` // 0 in a dry run, or if the topic exists
	Bytes     int64  `json:"bytes"`
	MaxTime   int64  `json:"maxTime"` // ms; not positive if there is none
	// NotUploaded counts the offsets from End on that the partition is known to have had.
	NotUploaded int64  `json:"notUploaded"`
	Problem     string `json:"problem,omitempty"`
}

type restoreProgress struct {
	running     sync.Mutex
	done, total atomic.Int64
}

// restorer is one run of a restore. Each step may be repeated.
type restorer struct {
	*env
	TierRestore
	progress *restoreProgress
	catalog  catalog
	// both also knows the source's incarnations, which a dry run does not add to the metadata.
	both   *tiered.Tier
	result TierRestored
}

func (s *Service) lockRestore(ctx context.Context) error {
	// A node is ready a moment before this service runs.
	for attempt := 0; s != nil && s.keeper.Load() == nil && attempt < startAttempts/2; attempt++ {
		if err := retryBackoff.Wait(ctx, attempt); err != nil {
			return err
		}
	}
	switch {
	case s == nil:
		return refusal("this node has no tier; start it with --tier")
	case s.keeper.Load() == nil:
		return refusal("this node is still starting")
	case !s.restore.running.TryLock():
		return refusal("a restore is running on this node")
	}
	return nil
}

// Restore creates the topics of a cluster in the store, with their tiered records and group offsets.
// It changes none of that cluster's files.
func (s *Service) Restore(ctx context.Context, q TierRestore) (TierRestored, error) {
	if err := s.lockRestore(ctx); err != nil {
		return TierRestored{}, err
	}
	defer s.restore.running.Unlock()
	defer s.restore.total.Store(0)
	defer s.restore.done.Store(0)
	r := &restorer{env: s.env, TierRestore: q, progress: &s.restore, both: tiered.New(s.Options.Options)}
	for _, step := range []func(context.Context) error{s.controller().CatchUp, r.readCatalog, r.checkTopics, r.begin, r.restoreTopics, r.restoreGroups, r.finish} {
		if err := step(ctx); err != nil {
			return r.result, fmt.Errorf("restore from the tier: %w", err)
		}
	}
	return r.result, nil
}

func (r *restorer) readCatalog(ctx context.Context) (err error) {
	for range tiered.Attempts {
		if err = r.findCatalog(ctx); !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return err
}

func (r *restorer) note(format string, args ...any) {
	r.result.Notes = append(r.result.Notes, fmt.Sprintf(format, args...))
}

func (r *restorer) findCatalog(ctx context.Context) error {
	dirs, err := r.tier.List(ctx, "")
	if err != nil {
		return err
	}
	own := stateOf(r.controller().Image())
	var files []catalogFile
	var choices []string
	for _, dir := range dirs {
		var id tiered.IncarnationID
		if id.UnmarshalText([]byte(dir.Name)) != nil || id == own.current().ID || r.Source != "" && r.Source != dir.Name {
			continue
		}
		found, _, err := r.catalogs(ctx, id)
		if err != nil {
			return err
		}
		if len(found) > 0 {
			files, choices = found, append(choices, fmt.Sprintf("%s (last changed %s)", id, time.UnixMilli(found[0].written).UTC().Format(time.RFC3339)))
		}
	}
	switch {
	case len(choices) == 0:
		return refusal("the store has no catalog of such a cluster; check the node's --tier, and --source")
	case len(choices) > 1:
		return refusal("the store has several clusters; --dry-run describes the one that --source names: %s", strings.Join(choices, ", "))
	}
	for _, f := range files {
		if r.catalog, err = r.getCatalog(ctx, f); err == nil {
			r.result = TierRestored{Source: f.in.String(), Cluster: r.catalog.Cluster, Changed: time.UnixMilli(f.written).UTC()}
			return nil
		}
	}
	return err
}

func (r *restorer) checkTopics(ctx context.Context) error {
	image, known := r.controller().Image(), map[string]bool{}
	for _, t := range r.catalog.Topics {
		existing, exists := image.Topic(t.Name)
		_, marked := image.Object(controller.TierTopicKind, t.ID.Hex())
		switch {
		case !t.tiered():
		case exists && existing.ID != t.ID:
			return refusal("topic %s exists already; stop its clients, and delete it", t.Name)
		case !exists && marked:
			return refusal("topic %s is still being deleted; try again in a minute", t.Name)
		default:
			r.progress.total.Add(int64(t.Partitions))
		}
		known[t.ID.Hex()] = true
	}
	dirs, err := r.tier.List(ctx, r.result.Source)
	for _, dir := range dirs {
		if dir.Dir && !known[dir.Name] {
			r.note("%s/%s is not restored: its topic was deleted, or is newer than the catalog", r.result.Source, dir.Name)
		}
	}
	return err
}

// begin lets the cluster read the source's files.
func (r *restorer) begin(ctx context.Context) error {
	if r.DryRun {
		r.both.Configure(tiered.Settings{Incarnations: usable(r.catalog.Incarnations)})
		return nil
	}
	if err := r.controller().Enable(ctx, controller.FeatureTiering); err != nil {
		return err
	}
	if _, err := r.incarnate(ctx, 0); err != nil {
		return err
	}
	s, err := r.alter(ctx, func(s *state) bool {
		for _, in := range r.catalog.Incarnations {
			if in.Owned = false; !slices.ContainsFunc(s.Incarnations, func(known incarnation) bool { return known.ID == in.ID }) {
				s.Incarnations = append(s.Incarnations, in)
			}
		}
		s.Restoring = true
		return true
	})
	if err != nil {
		return err
	}
	r.both.Configure(tiered.Settings{Incarnations: usable(s.Incarnations)})
	if !s.Published {
		for range 5 { // the cleanup of the controller may delete the file or its directory meanwhile
			if err = r.putCatalog(ctx, r.catalogOf(r.controller().Image()), ctx.Err); !errors.Is(err, fs.ErrNotExist) {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	now := time.Now().UnixMicro()
	// The schema registry must not give out the ids that the restored records have.
	if err := r.controller().AlterObjects(ctx, controller.ObjectChange{Kind: controller.TierKind, Name: controller.TierRestoreTime, Value: fmt.Append(nil, now)}); err != nil {
		return err
	}
	return r.controller().SkipProducerIDs(ctx, now) // the old cluster's producers may still run
}

// addConfigs sets those that the resource does not have.
func (r *restorer) addConfigs(ctx context.Context, to controller.Resource, values map[string]string) error {
	change := controller.Alteration{Resource: to}
	for name, value := range values {
		if _, set := r.controller().Image().Configs(to)[name]; !set {
			change.Ops = append(change.Ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: &value})
		}
	}
	if len(change.Ops) == 0 {
		return nil
	}
	return only(r.controller().AlterConfigs(ctx, []controller.Alteration{change}, false))
}

func only(results []controller.Result, err error) error {
	if err != nil {
		return err
	}
	return results[0].Err
}

func (r *restorer) restoreTopics(ctx context.Context) error {
	for _, t := range r.catalog.Topics {
		_, exists := r.controller().Image().Topic(t.Name)
		if exists {
			r.result.Existing = append(r.result.Existing, t.Name)
		}
		if !exists && t.Configs[configs.RegistryGuard] == "true" { // an empty one would make sinks reject every restored id
			r.result.Partitions = append(r.result.Partitions, RestoredPartition{Topic: t.Name,
				Problem: "the tier does not hold schemas, so records with their ids cannot be decoded; mirror this topic from a standby or a restored backup before anything is registered"})
			continue
		}
		var err error
		if t.tiered() {
			err = r.adoptPartitions(ctx, t, !exists && !r.DryRun)
		} else if !exists {
			// With a new id, by which clients notice that its offsets start over.
			t.ID, r.result.Empty = controller.TopicID{}, append(r.result.Empty, t.Name)
		}
		if err == nil && !exists {
			err = r.createTopic(ctx, t)
		}
		if err != nil {
			return fmt.Errorf("topic %s: %w", t.Name, err)
		}
	}
	return nil
}

// adoptPartitions reports the partitions of t and, with write, stores the heads that they will start from.
func (r *restorer) adoptPartitions(ctx context.Context, t catalogTopic, write bool) error {
	var encoded []byte
	for first := int32(0); first < t.Partitions; first += parallelPartitions {
		n := min(parallelPartitions, t.Partitions-first)
		rows, heads, errs := make([]RestoredPartition, n), make([]tiered.Head, n), make([]error, n)
		var all task.Group
		for i := range n {
			all.Start(func() { rows[i], heads[i], errs[i] = r.adopt(ctx, t, first+i, write) })
		}
		all.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		for _, h := range heads {
			encoded = h.Append(encoded)
		}
		r.result.Partitions = append(r.result.Partitions, rows...)
		r.progress.done.Add(int64(n))
	}
	value, err := json.Marshal(encoded)
	if err != nil || !write {
		return err
	}
	// Once the topic exists its heads must not change, as a restore on another node would have them.
	return r.controller().AlterObjects(ctx,
		controller.ObjectChange{Kind: controller.TierTopicKind, Name: t.ID.Hex(), IfVersion: controller.ObjectAbsent},
		controller.ObjectChange{Kind: controller.TierRestoredKind, Name: t.ID.Hex(), Value: value})
}

func (r *restorer) adopt(ctx context.Context, t catalogTopic, index int32, write bool) (row RestoredPartition, head tiered.Head, err error) {
	p := tiered.Partition{Name: partition.ID{Topic: t.Name, Index: index}.String(), TopicID: t.ID, Index: index}
	var reached record.Offset
	if all := r.catalog.HighWatermarks[t.Name]; int(index) < len(all) {
		reached = max(all[index], 0)
	}
	found, err := r.both.Find(ctx, p, usable(r.catalog.Incarnations), reached)
	if err == nil && r.KeepOffsets && found.NotUploaded > 0 {
		err = refusal("%d offsets of %s were not uploaded, and --keep-offsets would give them to other records; repeat without it", found.NotUploaded, p.Name)
	}
	if err == nil && write {
		head, err = found.Adopt(ctx, r.KeepOffsets)
	}
	return RestoredPartition{t.Name, index, int64(found.First), int64(found.End), int64(head.End), found.Bytes, found.MaxTime, found.NotUploaded, found.Problem}, head, err
}

func (r *restorer) createTopic(ctx context.Context, t catalogTopic) error {
	image := r.controller().Image()
	nodes := slices.DeleteFunc(slices.Clone(image.Brokers), func(b controller.Broker) bool { return b.ControllerOnly || b.State == controller.Gone })
	made := controller.NewTopic{Name: t.Name, ID: t.ID, Partitions: t.Partitions, Factor: min(t.Replicas, int16(max(len(nodes), len(image.Founders)))), Configs: map[string]*string{}}
	if made.Factor < t.Replicas {
		r.note("topic %s has %d replicas instead of %d, for lack of nodes", t.Name, made.Factor, t.Replicas)
	}
	// The old defaults go on the topic: these nodes' could expire its records, and their other topics keep theirs.
	here := r.inherited(image)
	for _, c := range configs.Topic {
		value, own := t.Configs[c.Name]
		if !own {
			value = cmp.Or(r.catalog.Defaults[c.Name], c.Default)
		}
		if c.Name == "cleanup.policy" && t.tiered() && strings.Contains(value, "compact") {
			value = "delete"
		}
		if own || value != cmp.Or(here[c.Name], c.Default) {
			made.Configs[c.Name] = &value
		}
	}
	create := func() error { return only(r.controller().CreateTopics(ctx, []controller.NewTopic{made}, r.DryRun)) }
	err := create()
	if t.tiered() && errors.Is(err, kerr.InvalidConfig) { // the defaults had changed since the topic was checked
		r.note("topic %s has lost its local.retention.* and remote.copy.lag.*: %v", t.Name, err)
		maps.Copy(made.Configs, map[string]*string{"local.retention.ms": new("-2"), "local.retention.bytes": new("-2"), "remote.copy.lag.ms": new("0"), "remote.copy.lag.bytes": new("-1")})
		err = create()
	}
	return err
}

// startAttempts is how often, with backoff, a restore waits for new partitions and coordinators.
const startAttempts = 15

func (r *restorer) restoreGroups(ctx context.Context) error {
	admin, err := r.admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	ends, err := r.awaitPartitions(ctx)
	if err != nil {
		return err
	}
	for _, g := range r.catalog.Groups {
		if r.result.Groups = append(r.result.Groups, g.Name); r.DryRun {
			continue
		}
		offsets := g.Offsets
		g.Offsets = nil
		for _, o := range offsets {
			if int(o.Partition) < len(ends[o.Topic]) {
				o.Offset = min(o.Offset, int64(ends[o.Topic][o.Partition]))
				g.Offsets = append(g.Offsets, o)
			}
		}
		if err = r.addConfigs(ctx, controller.Resource{Kind: controller.GroupResource, Name: g.Name}, g.Configs); err == nil {
			err = g.commit(ctx, admin)
		}
		for attempt := 0; kerr.IsRetriable(err) && attempt < startAttempts && retryBackoff.Wait(ctx, attempt) == nil; attempt++ {
			err = g.commit(ctx, admin)
		}
		if err != nil {
			return fmt.Errorf("group %q: %w; stop its consumers, and repeat the restore", g.Name, err)
		}
	}
	return nil
}

// awaitPartitions returns the high watermarks of the tiered partitions, once all have a leader.
func (r *restorer) awaitPartitions(ctx context.Context) (ends map[string][]record.Offset, err error) {
	for attempt := 0; !r.DryRun; attempt++ {
		ends, err = r.highWatermarks(ctx, r.catalog.Topics), nil
		for topic, list := range ends {
			if at := slices.Index(list, -1); at >= 0 {
				err = fmt.Errorf("partition %s-%d has no leader; see sluice cluster health, and repeat the restore", topic, at)
			}
		}
		if err == nil || attempt == startAttempts || retryBackoff.Wait(ctx, attempt) != nil {
			break
		}
	}
	return ends, err
}

func (r *restorer) finish(ctx context.Context) error {
	_, err := r.alter(ctx, func(s *state) bool {
		s.Restoring = false
		return !r.DryRun
	})
	return err
}
