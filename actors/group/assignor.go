package group

import (
	"cmp"
	"slices"
)

// subscriber is a member as an assignor sees it.
type subscriber struct {
	id, instance string
	topics       []Topic // sorted by name
	has          partitionSet
}

// assignors decide who gets what. They get the members in the order of their
// ids and give the same answer to the same question.
var assignors = map[string]func([]subscriber) map[string]partitionSet{
	"uniform": uniform,
	"range":   ranges,
}

// assignorNames are the names of assignors, the one taken by default first.
var assignorNames = []string{"uniform", "range"}

// ranges gives each member of a topic a run of its partitions, and members the
// same runs of topics with equally many.
func ranges(members []subscriber) map[string]partitionSet {
	sorted := slices.Clone(members)
	slices.SortStableFunc(sorted, func(a, b subscriber) int { return cmp.Compare(a.name(), b.name()) })
	readers := map[TopicID][]string{}
	topics := map[TopicID]Topic{}
	out := map[string]partitionSet{}
	for _, m := range sorted {
		out[m.id] = partitionSet{}
		for _, t := range m.topics {
			readers[t.ID] = append(readers[t.ID], m.id)
			topics[t.ID] = t
		}
	}
	for id, t := range topics {
		n := int32(len(readers[id]))
		each, more, next := t.Partitions/n, t.Partitions%n, int32(0)
		for i, reader := range readers[id] {
			count := each
			if int32(i) < more {
				count++
			}
			for ; count > 0; count-- {
				out[reader].add(id, next)
				next++
			}
		}
	}
	return out
}

// name orders members: a static one keeps its place when its id changes.
func (m subscriber) name() string {
	if m.instance != "" {
		return m.instance
	}
	return m.id
}
