package site

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/topic/offsetgap"
)

// checkGaps holds the offset gaps that sluice tells of against the known records and the groups' offsets.
func (d *disasters) checkGaps(ctx context.Context) error {
	var topics []struct {
		Name       string
		Partitions []struct {
			Partition int32
			Gaps      offsetgap.List
		}
	}
	text, err := d.active.run(ctx, "topic", "list", "-o", "json")
	if err == nil {
		err = json.Unmarshal([]byte(text), &topics)
	}
	groups, listErr := d.active.Admin().ListGroupsByType(ctx, []string{"classic", "consumer", "streams"})
	if err := errors.Join(err, listErr); err != nil {
		return err
	}
	committed := d.active.Admin().FetchManyOffsets(ctx, groups.Groups()...)
	for _, t := range topics {
		for _, p := range t.Partitions {
			for _, e := range d.known.logs[logID{t.Name, p.Partition}].entries {
				if p.Gaps.Past(e.offset) != e.offset {
					return fmt.Errorf("%s-%d has %v in its gaps %v", t.Name, p.Partition, e, p.Gaps)
				}
			}
			for name, g := range committed {
				// A topic channel keeps its position elsewhere, and copies it to its group again and again.
				if o, ok := g.Fetched.Lookup(t.Name, p.Partition); ok && o.At >= 0 && p.Gaps.Past(o.At) != o.At && !strings.HasPrefix(name, "sluice.") {
					return fmt.Errorf("group %s is at %d of %s-%d, in its gaps %v", name, o.At, t.Name, p.Partition, p.Gaps)
				}
			}
		}
	}
	return committed.Error()
}
