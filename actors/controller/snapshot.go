package controller

import (
	"maps"
	"slices"

	"github.com/sluicehq/sluice/persistence/record"
)

// partChanges is how many changes one batch of a snapshot holds.
const partChanges = 1000

// changes are what leads from an empty image to i.
func (i *Image) changes() []change {
	list := []change{{Cluster: &clusterMade{i.ClusterID, i.Founders}}}
	for n := range i.Brokers {
		list = append(list, change{Broker: &i.Brokers[n]})
	}
	if len(i.features) > 0 {
		list = append(list, change{Features: i.features})
	}
	if i.producers > 0 {
		list = append(list, change{Producers: &producersGiven{i.producers}})
	}
	for _, t := range i.sorted {
		list = append(list, change{Topic: t.made()})
		for _, p := range t.Partitions {
			for _, way := range []layout{{nodes: p.Detour}, {p.Target, p.TargetHasThirdVoter}} { // the second is taken in the place of the first
				if way.nodes != nil {
					list = append(list, change{Target: &targetSet{t.ID, p.Index, way.nodes, way.thirdVoter, p.TargetAt}})
				}
			}
		}
	}
	for r, values := range i.configs {
		list = append(list, change{Configs: &configsSet{r, values}})
	}
	for key := range i.acls.entries() {
		list = append(list, aclChange(key, true))
	}
	for name, credentials := range i.users {
		list = append(list, userChange(name, credentials))
	}
	for _, q := range i.Quotas() {
		list = append(list, change{Quota: &q})
	}
	for _, name := range slices.Sorted(maps.Keys(i.deployed)) {
		for _, d := range i.deployed[name] {
			list = append(list, change{Deployment: d})
		}
	}
	for n := range i.assigned {
		list = append(list, change{Assigned: &i.assigned[n]})
	}
	for id, instances := range i.sinks {
		list = append(list, change{Sink: &sinkScaled{id, instances}})
	}
	for _, kind := range slices.Sorted(maps.Keys(i.objects)) {
		for _, o := range i.objects[kind] {
			list = append(list, change{Object: &o})
		}
	}
	return list
}

// withPredecessors puts each node's previous registration ahead of its current one in changes. A node that
// reads its own registration only from a snapshot needs it.
func withPredecessors(i *Image, changes []change) []change {
	var earlier []change
	for _, b := range i.Brokers {
		was, known := i.predecessors[b.Node]
		if known {
			earlier = append(earlier, change{Broker: &was})
		}
	}
	return slices.Insert(changes, 1, earlier...) // the cluster's id stays first
}

// made is t as it would be made now.
func (t *Topic) made() *topicMade {
	made := &topicMade{Name: t.Name, ID: t.ID, Configs: t.Configs, Ordered: t.Ordered, Generations: t.Generations}
	raised, elsewhere := false, false
	for _, p := range t.Partitions {
		made.Replicas, made.Epochs = append(made.Replicas, p.Replicas), append(made.Epochs, p.LeaderEpoch)
		made.Founders, made.Created = append(made.Founders, p.Founders), append(made.Created, p.Created)
		raised = raised || p.LeaderEpoch != 0
		elsewhere = elsewhere || !slices.Equal(p.Founders, p.Replicas)
		if p.HasThirdVoter {
			made.ThirdVoters = append(made.ThirdVoters, p.Index)
		}
		if p.Moved && !p.FirstMove { // its target follows, and sets both
			made.Moved = append(made.Moved, p.Index)
		}
	}
	if !raised {
		made.Epochs = nil
	}
	if !elsewhere {
		made.Founders = nil
	}
	return made
}

// snapshot is i in batches.
func (i *Image) snapshot(now int64) ([][]byte, error) {
	var batches [][]byte
	all := withPredecessors(i, i.changes())
	of := (len(all) + partChanges - 1) / partChanges
	for part := range slices.Chunk(all, partChanges) {
		head := change{Snapshot: &snapshotPart{len(batches), of}}
		batch, err := encode(append([]change{head}, part...), now)
		if err != nil {
			return nil, err
		}
		batches = append(batches, batch)
	}
	return batches, nil
}

// replay makes an image of a log. A snapshot that is whole takes the place of
// all that stands before it; one that a crash cut off is as if it were not there.
type replay struct {
	now *edit
	// fresh is the snapshot that is being read, nil when there is none, part the
	// next of its parts, base where it begins.
	fresh *edit
	part  int
	base  record.Offset
	// snapshot is where the last whole one begins; -1 without one. size is its
	// bytes, since those of what came behind it.
	snapshot    record.Offset
	size, since int
}

func newReplay() *replay { return &replay{now: newEdit(emptyImage()), snapshot: -1} }

// add applies one batch.
func (r *replay) add(b record.Batch) error {
	list, err := decode(b)
	if err != nil {
		return err
	}
	r.now.image.Epoch = b.LastOffset() + 1
	if len(list) == 0 || list[0].Snapshot == nil {
		r.fresh = nil
		r.since += len(b)
		for n, c := range list {
			r.now.at = b.BaseOffset() + record.Offset(n)
			r.now.apply(c)
		}
		return nil
	}
	head := list[0].Snapshot
	if head.Part == 0 {
		r.fresh, r.part, r.base, r.size = newEdit(emptyImage()), 0, b.BaseOffset(), 0
	}
	if r.fresh == nil || head.Part != r.part {
		r.fresh = nil // the rest of one that was cut off
		return nil
	}
	r.part++
	r.size += len(b)
	for _, c := range list[1:] {
		r.fresh.apply(c)
	}
	if r.part == head.Of {
		r.fresh.image.Epoch = r.now.image.Epoch
		keepPredecessors(r.fresh.image, r.now.image)
		r.now, r.fresh, r.snapshot, r.since = r.fresh, nil, r.base, 0
	}
	return nil
}
