package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/persistence/record"
)

// Generation is a time in the life of an ordered topic during which it had so
// many partitions, so that a key had one place.
//
// Producers hash a key over the partitions they know of, and for a while some know
// the old number and some the new one: no error has a producer send what it holds
// already to another partition. Where there are k times as many as before, a key
// stays where it was or goes to a new partition: hash % n follows from hash % kn.
// So an ordered topic grows by factors only, old partitions are never held, and
// the seal of each is where no producer sends by the old number any more. Who has
// read all of them up to there may read the new partitions, and has every key in
// order.
//
// The first generation stands in the list only when there is a second one.
type Generation struct {
	Partitions int32 `json:"partitions"`
	// Until is when the next one began, in ms since the epoch.
	Until int64 `json:"until,omitempty"`
	// Seals are where this generation is over in its partitions, by index: -1
	// while that is not known. The last generation has none.
	Seals []record.Offset `json:"seals,omitempty"`
}

// Sealed says whether the end of every partition is known.
func (g Generation) Sealed() bool {
	return g.Seals != nil && !slices.Contains(g.Seals, -1)
}

// KeepsOrder says whether keys stay in order when the topic grows.
func (t *Topic) KeepsOrder() bool { return t.Ordered || t.Configs["scale"] == "ordered" }

// Unsealed says whether partition index must be sealed: it was in the last but
// one generation, and where that ends in it is not known. generation is its
// number.
func (t *Topic) Unsealed(index int32) (generation int32, yes bool) {
	last := len(t.Generations) - 2
	if last < 0 || int(index) >= len(t.Generations[last].Seals) {
		return 0, false
	}
	return int32(last), t.Generations[last].Seals[index] == -1
}

// Before are the generations that a group must have read up to their seals before
// it reads partitions that came later.
func (t *Topic) Before() (list []Generation) {
	for n, g := range t.Generations {
		if t.KeepsOrder() && n+1 < len(t.Generations) && g.Partitions < t.Generations[n+1].Partitions {
			list = append(list, g)
		}
	}
	return list
}

// Seals are all generations as clients are told of them: "2=100,-1 6" has been
// sealed at 100 in one of two partitions, and has six now.
func (t *Topic) Seals() string {
	var b strings.Builder
	for _, g := range t.Generations {
		fmt.Fprintf(&b, " %d", g.Partitions)
		for i, at := range g.Seals {
			if i == 0 {
				b.WriteByte('=')
			} else {
				b.WriteByte(',')
			}
			fmt.Fprint(&b, at)
		}
	}
	return strings.TrimSpace(b.String())
}

// Retiring says whether partition index is to go: the topic shall have fewer.
func (t *Topic) Retiring(index int32) bool {
	return int(index) >= t.Lasting() && int(index) < len(t.Partitions)
}

// Retired says whether partition index is ready to go: it is empty, and nobody writes to it.
func (t *Topic) Retired(index int32) bool {
	if !t.Retiring(index) {
		return false
	}
	seals := t.Generations[len(t.Generations)-2].Seals
	return int(index) < len(seals) && seals[index] != -1
}

// Closed says whether partition index refuses records. Those that are to go close together:
// as long as one of them holds a record, clients see them all and hash keys over them all.
func (t *Topic) Closed(index int32) bool {
	return t.Retiring(index) && t.Generations[len(t.Generations)-2].Sealed()
}

// Lasting is how many partitions the topic has when those that retire are gone.
func (t *Topic) Lasting() int {
	if n := len(t.Generations); n > 0 && t.KeepsOrder() {
		return int(t.Generations[n-1].Partitions)
	}
	return len(t.Partitions)
}

// scalable says why an ordered topic cannot have count partitions now.
func scalable(t *Topic, count int32) error {
	has := int32(len(t.Partitions))
	switch n := len(t.Generations); {
	case n > 1 && t.Lasting() == int(has) && !t.Generations[n-2].Sealed():
		return refuse(kerr.ReassignmentInProgress, "topic %s was just scaled to %d partitions, and some producers may not know yet; retry after scale.settle.ms", t.Name, has)
	case count > has && count%has != 0:
		return refuse(kerr.InvalidPartitions, "topic %s has scale=ordered: %d partitions can grow to %d or %d, not to %d, which would move keys between existing partitions",
			t.Name, has, 2*has, 3*has, count)
	case count < has && has%count != 0:
		return refuse(kerr.InvalidPartitions, "topic %s has scale=ordered: it can shrink only to a divisor of %d, not to %d", t.Name, has, count)
	}
	return nil
}

// shrink has an ordered topic lose its last partitions, when they are empty.
func (m *machine) shrink(t *Topic, q MorePartitions, in Input) (*Topic, error) {
	switch {
	case q.Count < 1:
		return nil, refuse(kerr.InvalidPartitions, "topic %s needs at least one partition, not %d", t.Name, q.Count)
	case int(q.Count) == t.Lasting():
		return t, nil
	}
	if err := scalable(t, q.Count); err != nil {
		return nil, err
	}
	m.beginGeneration(t, q.Count, in)
	return m.now().topics[t.Name], nil
}

// beginGeneration takes the place of a pending shrink, which has moved no key yet.
func (m *machine) beginGeneration(t *Topic, count int32, in Input) {
	m.cancelShrink(t)
	m.stage(change{Generation: &generationBegun{t.ID, count, in.Now}})
}

func (m *machine) cancelShrink(t *Topic) {
	if has := len(t.Partitions); t.Lasting() < has {
		m.stage(change{Generation: &generationBegun{ID: t.ID, Partitions: int32(has)}})
	}
}

func (m *machine) partitionSealed(q PartitionSealed) []Result {
	t, ok := m.now().byID[q.Topic]
	if !ok {
		return []Result{{Err: refuse(kerr.UnknownTopicID, "there is no topic with id %s", q.Topic)}}
	}
	g := int(q.Generation)
	if g < 0 || g > len(t.Generations)-2 || q.Index < 0 || int(q.Index) >= len(t.Generations[g].Seals) || q.Offset < -1 {
		return []Result{{Err: refuse(kerr.InvalidRequest, "partition %s-%d has no generation %d to be sealed", t.Name, q.Index, q.Generation)}}
	}
	// The first seal counts, until the records just below it are gone. One that is to
	// go may take records again.
	is := t.Generations[g].Seals[q.Index]
	lowered := 0 < q.Offset && q.Offset < is && t.Generations[g].Partitions < t.Generations[g+1].Partitions
	if is != q.Offset && (is == -1 || q.Offset == 0 || lowered || q.Offset == -1 && t.Retiring(q.Index)) {
		m.stage(change{Sealed: &partitionSealed{q.Topic, q.Generation, q.Index, q.Offset}})
	}
	return []Result{{Topic: m.now().byID[q.Topic]}}
}

func (m *machine) partitionsRead(q PartitionsRead) []Result {
	t, ok := m.now().byID[q.Topic]
	switch {
	case !ok:
		return []Result{{Err: refuse(kerr.UnknownTopicID, "there is no topic with id %s", q.Topic)}}
	case t.Lasting() == len(t.Partitions):
		return []Result{{Topic: t}} // it was told before
	case !t.Generations[len(t.Generations)-2].Sealed():
		return []Result{{Err: refuse(kerr.InvalidRequest, "the partitions of topic %s are not all sealed", t.Name)}}
	}
	m.keepRemovedEnds(t)
	m.dropHiddenRanges(t.ID, int32(t.Lasting()))
	m.recordShrink(t.ID, int32(t.Lasting()))
	m.stage(change{Shrunk: &topicShrunk{t.ID, int32(t.Lasting())}})
	return []Result{{Topic: m.now().byID[q.Topic]}}
}

// seals are those of a generation of has partitions that count come after: -1
// where one is yet to be found. Fewer partitions have nothing to wait for but
// those that go.
func seals(has, count int32) []record.Offset {
	list := make([]record.Offset, has)
	for i := range list {
		if count > has || int32(i) >= count {
			list[i] = -1
		}
	}
	return list
}

func (e *edit) generation(c *generationBegun) {
	t, ok := e.changed(c.ID)
	if !ok {
		return
	}
	list := slices.Clone(t.Generations)
	if len(list) == 0 {
		list = append(list, Generation{Partitions: int32(len(t.Partitions))})
	}
	if t.Lasting() < len(t.Partitions) { // those that were to go stay after all
		list = list[:len(list)-1]
		list[len(list)-1].Seals, list[len(list)-1].Until = nil, 0
	} else {
		last := &list[len(list)-1]
		last.Seals, last.Until = seals(last.Partitions, c.Partitions), c.At
		list = append(list, Generation{Partitions: c.Partitions})
	}
	t.Generations = several(list)
	e.put(t)
}

// several is list, unless the first generation stands in it alone.
func several(list []Generation) []Generation {
	if len(list) < 2 {
		return nil
	}
	return list
}

func (e *edit) sealed(c *partitionSealed) {
	t, ok := e.changed(c.ID)
	if !ok || int(c.Generation) >= len(t.Generations) || int(c.Index) >= len(t.Generations[c.Generation].Seals) {
		return
	}
	t.Generations = slices.Clone(t.Generations)
	g := &t.Generations[c.Generation]
	g.Seals = slices.Clone(g.Seals)
	g.Seals[c.Index] = c.Offset
	e.put(t)
}

// shrunk takes partitions away that are empty. The generations that had them
// are over for everybody.
func (e *edit) shrunk(c *topicShrunk) {
	t, ok := e.changed(c.ID)
	if !ok || c.Partitions < 1 || int(c.Partitions) >= len(t.Partitions) {
		return
	}
	e.tally(t.Partitions[c.Partitions:], -1)
	t.Partitions = slices.Clone(t.Partitions[:c.Partitions])
	from := len(t.Generations)
	for from > 0 && t.Generations[from-1].Partitions <= c.Partitions {
		from--
	}
	t.Generations = several(slices.Clone(t.Generations[from:]))
	e.put(t)
}
