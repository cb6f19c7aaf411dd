package link

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A savepoint is stored in parts that each fit into an object.
const savepointPartBytes, savepointBytesMax = 256 << 10, 32 << 20

// membersWait outlasts the default session of a consumer that was killed.
const membersWait = 50 * time.Second

// savepoint is what a standby had before its rehearsal, apart from records. It never changes. The
// source cannot take its place: that may be lost meanwhile, and lacks what is the standby's own.
type savepoint struct {
	Items  []inventory.Item             `json:"items"`
	Topics map[string]map[string]string `json:"topics"` // the configs, by topic id
	Groups map[string]savedGroup        `json:"groups"`
}

type savedGroup struct {
	coordinated.Group
	// Active says that it has members. One that had them before the rehearsal is no test client.
	Active bool `json:"active,omitempty"`
}

func readSavepoint(ctx context.Context, s *session) (p savepoint, err error) {
	if err := s.connect(); s.local == nil { // the source is not needed
		return p, err
	}
	// No client changes these in a rehearsal, and a feature level cannot go back.
	others := []string{linkmeta.LinkKind, linkmeta.ItemKind, linkmeta.FindingKind, linkmeta.CopyBackKind, linkmeta.SourceKind, linkapi.MirrorKind, inventory.Topology, inventory.FeatureLevel}
	p.Items = slices.DeleteFunc(s.view().Items(), func(item inventory.Item) bool { return slices.Contains(others, item.Kind) })
	p.Topics, p.Groups = map[string]map[string]string{}, map[string]savedGroup{}
	for _, t := range s.view().Topics() {
		p.Topics[t.ID.String()] = t.Configs
	}
	var groups []coordinated.Group
	var listed kadm.ListedGroups
	err = retry(ctx, cutoverWait, func() (err error) {
		if groups, err = coordinated.Groups(ctx, s.local.Client); err == nil {
			listed, err = s.local.groups(ctx)
		}
		return err
	})
	for name, l := range listed {
		p.Groups[name] = savedGroup{coordinated.Group{Name: name}, !strings.EqualFold(l.State, "Empty")}
	}
	for _, g := range groups {
		p.Groups[g.Name] = savedGroup{g, p.Groups[g.Name].Active}
	}
	return p, err
}

func savepointParts(s *session) []controller.Object {
	return linkmeta.Owned(s.view().Image, linkapi.RehearsalKind, s.link.Name)
}

func storeSavepoint(ctx context.Context, s *session) error {
	p, err := readSavepoint(ctx, s)
	if err = cmp.Or(err, s.put(ctx, deletions(savepointParts(s))...)); err != nil {
		return err
	}
	text := []byte(linkmeta.JSON(p))
	if len(text) > savepointBytesMax {
		return fmt.Errorf("a rehearsal can save %d MiB of metadata and group offsets, and this cluster has more; rehearse with a backup of it", savepointBytesMax>>20)
	}
	var parts []controller.ObjectChange
	for part := range slices.Chunk(text, savepointPartBytes) {
		parts = append(parts, controller.ObjectChange{Kind: linkapi.RehearsalKind, Name: fmt.Sprintf("%s/%03d", s.link.Name, len(parts)), Value: linkmeta.JSON(part)})
	}
	return s.put(ctx, parts...)
}

func restoreSavepoint(ctx context.Context, s *session, evict bool) error {
	var text []byte
	for _, o := range savepointParts(s) {
		text = append(text, linkmeta.Decode[[]byte](o)...)
	}
	var saved savepoint
	if err := json.Unmarshal(text, &saved); err != nil {
		return fmt.Errorf("read the state from before the rehearsal: %w", err)
	}
	if err := saved.restoreTopics(ctx, s); err != nil {
		return err
	}
	return retry(ctx, membersWait, func() error {
		now, err := readSavepoint(ctx, s)
		if err != nil {
			return err
		}
		return cmp.Or(saved.restoreGroups(ctx, s, now.Groups, evict), saved.restoreItems(ctx, s, now.Items))
	})
}

func (p savepoint) restoreTopics(ctx context.Context, s *session) error {
	var created []mirror
	var altered []controller.Alteration
	for _, t := range s.view().Topics() {
		configs, existed := p.Topics[t.ID.String()]
		if ops := configOps(t.Configs, configs); existed && len(ops) > 0 {
			altered = append(altered, controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: t.Name}, Ops: ops})
		} else if !existed && !t.Internal {
			s.note("topic %s was created in the rehearsal, and is deleted", t.Name)
			created = append(created, mirror{Mirror: linkmeta.Mirror{ID: t.ID}})
		}
	}
	results, err := s.control().AlterConfigs(ctx, altered, false)
	for n, r := range results {
		if r.Err != nil {
			s.fail(altered[n].Name, fmt.Errorf("it keeps the configs of the rehearsal: %w", r.Err))
		}
	}
	return cmp.Or(err, deleteTopics(ctx, s, created))
}

func (p savepoint) restoreItems(ctx context.Context, s *session, now []inventory.Item) error {
	puts, gone := inventory.Diff(now, p.Items)
	changes := slices.Concat(puts, gone)
	refusals, err := s.control().PutItems(ctx, changes)
	for n, refusal := range refusals {
		if key := linkmeta.Key(changes[n].Kind, changes[n].Name); refusal != nil {
			s.fail("", fmt.Errorf("the rehearsal's change of %s stays: %w", key, refusal))
		} else if changes[n].Name != "" {
			s.note("the rehearsal's change of %s is undone", key)
		}
	}
	return err
}

func (p savepoint) restoreGroups(ctx context.Context, s *session, now map[string]savedGroup, evict bool) error {
	view := s.view()
	own := func(topic string) bool {
		_, exists := view.Topic(topic)
		m := view.mirrors[topic]
		return exists && (m.Link != s.link.Name || m.State == linkapi.Promoted)
	}
	copied := func(topic string) bool { return view.mirrors[topic].Link == s.link.Name && !own(topic) }
	return cmp.Or(concurrently(planGroupResets(p.Groups, now, copied, own), func(g groupReset) (err error) {
		if evict {
			g.RemoveMembers(ctx, s.local.Client)
		}
		if g.recreate {
			_, err = s.local.admin.DeleteGroup(ctx, g.Name)
		}
		if err == nil && len(g.Offsets) > 0 {
			err = g.Commit(ctx, s.local.Client)
		}
		if err != nil {
			return fmt.Errorf("reset group %s: %w; stop the rehearsal's clients, and run this again", g.Name, err)
		}
		return nil
	})...)
}

// groupReset gives a group its offsets. With recreate, the group's other offsets are deleted.
type groupReset struct {
	coordinated.Group
	recreate bool
}

// planGroupResets takes the offsets of copied topics back, and keeps those of the standby's own.
func planGroupResets(saved, now map[string]savedGroup, copied, own func(topic string) bool) (resets []groupReset) {
	of := func(g savedGroup, wanted func(string) bool) []coordinated.Offset {
		return slices.DeleteFunc(slices.Clone(g.Offsets), func(o coordinated.Offset) bool { return !wanted(o.Topic) })
	}
	all := maps.Collect(maps.All(now))
	maps.Copy(all, saved)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		before, existed := saved[name]
		g, exists := now[name]
		want, kept := of(before, copied), of(g, own)
		// Members, and a share group's acknowledgements, may be ahead of the offsets.
		moved := !slices.Equal(want, of(g, copied)) || len(want) > 0 && (g.Active || g.Share)
		if !before.Active && (moved || !existed && len(kept) == 0) {
			resets = append(resets, groupReset{coordinated.Group{Name: name, Share: all[name].Share, Offsets: slices.Concat(want, kept)}, exists})
		}
	}
	return resets
}
