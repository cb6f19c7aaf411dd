package link

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"sync"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/internal/plural"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/registry"
)

// view is an image of the metadata with its links decoded. It does not change.
type view struct {
	*controller.Image
	links   []linkmeta.Link
	mirrors map[string]mirror // by topic, of the topics that exist
	// These are decoded at their first use.
	copied  func() map[string]map[string]linkmeta.Item // by link and key
	items   func() linkmeta.Items
	deleted func() []linkmeta.Mirror // whose topics are gone
}

// mirror is a topic of this cluster that a link has made.
type mirror struct {
	linkmeta.Mirror
	partitions int
}

func newView(image *controller.Image) *view {
	v := &view{Image: image, mirrors: map[string]mirror{}}
	v.copied = sync.OnceValue(v.decodeCopied)
	v.deleted = sync.OnceValue(v.decodeDeleted)
	v.items = sync.OnceValue(func() linkmeta.Items { return linkmeta.LocalItems(image) })
	for _, o := range image.Objects(linkmeta.LinkKind) {
		l, _ := linkmeta.FindLink(image, o.Name)
		v.links = append(v.links, l)
	}
	for _, t := range image.Topics() {
		if m, ok := linkmeta.FindMirror(image, t.ID); ok {
			v.mirrors[t.Name] = mirror{m, len(t.Partitions)}
		}
	}
	return v
}

func (v *view) decodeCopied() map[string]map[string]linkmeta.Item {
	copied := map[string]map[string]linkmeta.Item{}
	for _, o := range v.Objects(linkmeta.ItemKind) {
		link, item := path.Dir(o.Name), linkmeta.Decode[linkmeta.Item](o)
		if copied[link] == nil {
			copied[link] = map[string]linkmeta.Item{}
		}
		copied[link][item.Key] = item
	}
	return copied
}

// fenced says why a link does not run, or nil. One that rehearses keeps in touch with its source.
func (v *view) fenced(l linkmeta.Link) error {
	if f := v.Fence(); dormant(f) && (f.By != linkapi.RehearsalKind || l.State != linkapi.Rehearsing) {
		return fmt.Errorf("links do not run while this cluster is fenced (%s); see sluice cluster health", f.Kind)
	}
	return nil
}

// of returns a link's topics by name: those in one of states, or all.
func (v *view) of(link string, states ...linkapi.State) (list []mirror) {
	for _, t := range v.Topics() {
		if m, ok := v.mirrors[t.Name]; ok && m.Link == link && (len(states) == 0 || slices.Contains(states, m.State)) {
			list = append(list, m)
		}
	}
	return list
}

// current returns those of mirrors that still exist, as they are in v.
func (v *view) current(mirrors []mirror) (list []mirror) {
	for _, m := range mirrors {
		if now, ok := v.mirrors[m.Topic]; ok && now.ID == m.ID {
			list = append(list, now)
		}
	}
	return list
}

// ownTopics returns the clients' topics that no link has made.
func (v *view) ownTopics() (names []string) {
	for _, t := range v.Topics() {
		if _, copied := v.mirrors[t.Name]; !copied && !t.Internal && (inventory.RoleOf(t.Name) == inventory.Records || t.Name == registry.Topic) {
			names = append(names, t.Name)
		}
	}
	return names
}

func inState(mirrors []mirror, state linkapi.State) []mirror {
	return slices.DeleteFunc(slices.Clone(mirrors), func(m mirror) bool { return m.State != state })
}

func topicNames(mirrors []mirror) (names []string) {
	for _, m := range mirrors {
		names = append(names, m.Topic)
	}
	return names
}

func partitionsOf(mirrors ...mirror) (ids []partition.ID) {
	for _, m := range mirrors {
		for n := range int32(m.partitions) {
			ids = append(ids, partition.ID{Topic: m.Topic, Index: n})
		}
	}
	return ids
}

// chosen returns the mirrors that patterns name, or all. A pattern that names none is a mistake.
func chosen(mirrors []mirror, patterns []string) ([]mirror, error) {
	wanted, err := linkapi.Filter(patterns, nil)
	if err != nil {
		return nil, invalid("topics: %s", err)
	}
	for _, pattern := range patterns {
		one, _ := linkapi.Filter([]string{pattern}, nil) // it has just compiled
		if !slices.ContainsFunc(mirrors, func(m mirror) bool { return one(m.Topic) }) {
			return nil, invalid("%q matches no topic of the link; sluice link status lists them", pattern)
		}
	}
	return slices.DeleteFunc(mirrors, func(m mirror) bool { return !wanted(m.Topic) }), nil
}

// checkIn says why m cannot follow its topic among those of the source.
func (m mirror) checkIn(topics map[string]sourceTopic) error {
	switch t, ok := topics[m.Topic]; {
	case !ok:
		return errors.New("the topic was deleted at the source, or the link may not describe it; delete it here, or keep it with sluice link failover --topics")
	case t.err != nil:
		return atSource("describe the topic", t.err)
	case !m.OwnID && t.id != m.ID:
		return errors.New("the topic was recreated at the source; " + recopy)
	case len(t.routes) < m.partitions:
		return fmt.Errorf("the topic has only %s at the source; %s", plural.Count(len(t.routes), "partition"), recopy)
	}
	return nil
}

func (m mirror) routeIn(topics map[string]sourceTopic, index int32) (*route, error) {
	if !m.OwnID {
		m.partitions = int(index) + 1 // after a scale-down, those that are left go on
	}
	if err := m.checkIn(topics); err != nil {
		return nil, err
	}
	if routes := topics[m.Topic].routes; int(index) < len(routes) && routes[index].leader >= 0 {
		return &routes[index], nil
	}
	return nil, errors.New("the partition has no leader at the source")
}

// offsetAt is one of a mirror's Ends or Stable. A partition that was added later began at 0.
func offsetAt(list []int64, index int32) int64 {
	if int(index) < len(list) {
		return list[index]
	}
	return 0
}
