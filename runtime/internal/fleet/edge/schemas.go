package edge

import (
	"context"
	"fmt"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
)

// Registry reads the cluster's built-in schema registry, with the ACLs of the host's principal.
func (t *Topics) Registry() *schema.Client {
	return schema.ReadOnly(func(ctx context.Context, path string) ([]byte, error) {
		var answer schema.Relayed
		c, err := t.link.current(ctx)
		if err == nil {
			err = c.callInTurn(ctx, fleet.OpSchema, fleet.Partition{}, []byte(path), &answer)
		}
		switch path, _, _ := strings.Cut(path, "?"); {
		case answer.Incomplete:
			err = fmt.Errorf("it %w", schema.ErrIncomplete)
		case answer.Forbidden() && (strings.HasSuffix(path, "/subjects") || strings.HasSuffix(path, "/ids")):
			return []byte("[]"), nil // it may read the subjects of its topics, so the id is in none of them
		}
		return answer.Result(err)
	})
}
