package parquet

import (
	"hash/crc32"
	"math"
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
		n.id = FieldID(n.path, taken)
	}
}

// FieldID returns a free id for a path of a Parquet schema, and marks it as taken.
func FieldID(path []string, taken map[int]bool) int {
	id := int(crc32.ChecksumIEEE([]byte(strings.Join(path, "."))) >> 2) // Iceberg reserves the highest ids
	for taken[id] {
		id++
	}
	taken[id] = true
	return id
}

// setID takes a property of an Avro schema as Iceberg writes it, if that is an id. It works on nil.
func (n *node) setID(property any) {
	if id, ok := property.(int64); ok && n != nil && id > 0 && id <= math.MaxInt32 {
		n.id = int(id)
	}
}
