package cluster

import (
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/runtime/admin"
)

// WriteInventory prints the lineage, the fence, and for each kind a count and a digest of its items.
func WriteInventory(w io.Writer, inventory admin.Inventory) error {
	for _, g := range inventory.Lineage {
		cli.Say(w, "%v: %s", g, g.ID)
	}
	if f := inventory.Fence; f.Set() {
		cli.Say(w, "fenced (%s): %s", f.Kind, f.Why)
	}
	digests := map[string][]string{}
	for _, item := range inventory.Items {
		digests[item.Kind] = append(digests[item.Kind], item.Digest)
	}
	var rows [][]string
	for _, kind := range slices.Sorted(maps.Keys(digests)) {
		sum := sha256.Sum256(fmt.Append(nil, digests[kind]))
		rows = append(rows, []string{kind, fmt.Sprint(len(digests[kind])), fmt.Sprintf("%.8x", sum)})
	}
	return cli.Table(w, "KIND ITEMS DIGEST", rows)
}
