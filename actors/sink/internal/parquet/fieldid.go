package parquet

import (
	"hash/crc32"
	"strings"
)

// assignIDs gives a field id to each node below root that has none of its own. It is a hash
// of the path, so a column has the same id in all files, whichever fields come and go.
func assignIDs(root *node) {
	var unnumbered []*node
	taken := map[int]bool{0: true}
	var visit func(*node)
	visit = func(n *node) {
		if n == nil {
			return
		}
		if taken[n.id] && n != root {
			unnumbered = append(unnumbered, n)
		}
		taken[n.id] = true
		for _, f := range n.fields {
			visit(f.typ)
		}
		visit(n.key)
		visit(n.items)
	}
	visit(root)
	for _, n := range unnumbered {
		n.id = int(crc32.ChecksumIEEE([]byte(strings.Join(n.path, "."))) >> 2) // Iceberg reserves the highest ids
		for taken[n.id] {
			n.id++
		}
		taken[n.id] = true
	}
}
