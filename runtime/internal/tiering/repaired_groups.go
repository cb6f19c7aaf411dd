package tiering

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

var errGroupsRepaired = errors.New("the groups' offsets that a repair has dropped are not back yet")

// repairedOffsets returns this node's logs of group offsets from which a repair may have dropped some.
func (e *env) repairedOffsets(v *view) (marked []partition.RepairedLog) {
	if t, ok := v.Topic(coordinated.OffsetsTopic); ok {
		for index := range int32(len(t.Partitions)) {
			ref, err := e.Broker().Catalog.Partition(partition.ID{Topic: t.Name, Index: index})
			if err == nil && ref.Tier().Repaired().Marked() {
				marked = append(marked, ref.Tier().Repaired())
			}
		}
	}
	return marked
}

// refillGroups puts those offsets back from the last restore point. The next point, which would replace them, waits for that.
func (e *env) refillGroups(ctx context.Context, v *view) error {
	marked := e.repairedOffsets(v)
	if len(marked) == 0 {
		return nil
	}
	stored, err := e.catalogs.Get(ctx, v.state.current().ID)
	if err == nil {
		err = e.commitMissing(ctx, v, stored.Groups)
	}
	unusable := errors.Is(err, fs.ErrNotExist) || errors.Is(err, tiered.ErrDamaged) || errors.Is(err, encryption.ErrKey)
	if err != nil && !unusable {
		return fmt.Errorf("put back the groups' offsets after a repair: %w", err)
	}
	for _, log := range marked {
		if err := log.Unmark(); err != nil {
			return err
		}
	}
	return nil
}

// commitMissing gives each group its offsets in the partitions where it has none.
func (e *env) commitMissing(ctx context.Context, v *view, groups []catalog.Group) error {
	ctx, cancel := context.WithTimeout(ctx, coordinatorsTimeout)
	defer cancel()
	client, err := e.Client(kgo.ClientID("sluice-tier"))
	if err != nil {
		return err
	}
	defer client.Close()
	current, err := coordinated.Groups(ctx, client)
	if err != nil {
		return err
	}
	known := map[string][]coordinated.Offset{}
	for _, g := range current {
		known[g.Name] = g.Offsets
	}
	for _, g := range groups {
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o coordinated.Offset) bool {
			t, exists := v.Topic(o.Topic)
			committed := slices.ContainsFunc(known[g.Name], func(k coordinated.Offset) bool { return k.Topic == o.Topic && k.Partition == o.Partition })
			return committed || !exists || int(o.Partition) >= len(t.Partitions)
		})
		switch err := g.Commit(ctx, client); {
		case coordinated.HasMembers(err):
			e.Log.Warn("a repair has dropped offsets of a group, whose consumers have started without them", "group", g.Name, "last_known_offsets", g.Offsets)
		case err != nil:
			return fmt.Errorf("group %s: %w", g.Name, err)
		}
	}
	return nil
}
