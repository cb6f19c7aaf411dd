package coordinated

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Rewind takes the offsets of all groups back to limits, where they are beyond. See Overwrite.
func Rewind(ctx context.Context, client *kgo.Client, limits kadm.Offsets) error {
	if len(limits) == 0 {
		return nil
	}
	groups, failed := Groups(ctx, client)
	for _, g := range groups {
		back := Group{Name: g.Name, Share: g.Share}
		for _, o := range g.Offsets {
			if limit, ok := limits.Lookup(o.Topic, o.Partition); ok && o.Offset > limit.At {
				o.Offset = limit.At
				back.Offsets = append(back.Offsets, o)
			}
		}
		if err := back.Overwrite(ctx, client); err != nil {
			failed = fmt.Errorf("rewind group %q, whose consumers must be stopped: %w", g.Name, err)
		}
	}
	return failed
}
