package parquet

import (
	"encoding/json"
	"fmt"
)

// below is e.value for a field, key or index of the open value.
func below[T string | []byte](e *Encoder, step T, dst []byte, n *node, value []byte) ([]byte, error) {
	if !e.KeepUnknown || n.kind < kindRecord {
		return e.value(dst, n, value)
	}
	outer := len(e.path)
	e.path = append(append(e.path, step...), '.')
	dst, err := e.value(dst, n, value)
	e.path = e.path[:outer]
	return dst, err
}

func (e *Encoder) keep(name, value []byte) {
	if len(e.kept) <= maxRowBytes { // beyond that the row is refused
		path, _ := json.Marshal(string(e.path) + string(name)) // a string
		e.kept = fmt.Appendf(e.kept, ",%s:%s", path, value)
	}
}

// AppendUnknown appends a JSON object of the last row's unknown members by their paths, if it had any.
func (e *Encoder) AppendUnknown(dst []byte) []byte {
	if len(e.kept) == 0 {
		return dst
	}
	return append(append(append(dst, '{'), e.kept[1:]...), '}')
}
