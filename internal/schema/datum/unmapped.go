package datum

import (
	"strconv"
	"strings"
)

// Unmapped collects the parts of one record that its datum lacks, as JSON by their paths. A path
// grows from its end, as the calls return, so a record without such parts pays nothing.
type Unmapped struct {
	parts []part
	bytes int // beyond MaxBytes, parts is incomplete
}

type part struct {
	path  string // each step follows a dot
	value []byte
}

// partBytes is about the memory of a part without its texts.
const partBytes = 48

// Len is the number of parts.
func (u *Unmapped) Len() int { return len(u.parts) }

// Paths returns those of the parts.
func (u *Unmapped) Paths() (paths []string) {
	for _, p := range u.parts {
		paths = append(paths, strings.TrimPrefix(p.path, "."))
	}
	return paths
}

// Add keeps JSON, without copying it.
func (u *Unmapped) Add(value []byte) {
	if u.bytes += partBytes + len(value); u.bytes <= MaxBytes || len(u.parts) == 0 {
		u.parts = append(u.parts, part{value: value})
	}
}

// InField says that the parts from first on are within a field or an entry.
func (u *Unmapped) InField(first int, name string) {
	for i := first; i < len(u.parts) && u.bytes <= MaxBytes; i++ {
		u.parts[i].path = "." + name + u.parts[i].path
		u.bytes += 1 + len(name)
	}
}

// InItem is InField for an item of t, which is an Array or Map.
func (u *Unmapped) InItem(first int, t *Type, index int, key []byte) {
	switch {
	case first == len(u.parts):
	case t.Kind == Array:
		u.InField(first, strconv.Itoa(index))
	default:
		u.InField(first, string(key))
	}
}

// Err says that there were too many parts to keep.
func (u *Unmapped) Err() error {
	if u.bytes > MaxBytes {
		return ErrTooLarge
	}
	return nil
}

// AppendJSON appends an object of the parts, by paths such as items.0.price.
func (u *Unmapped) AppendJSON(dst []byte) ([]byte, error) {
	if err := u.Err(); err != nil {
		return dst, err
	}
	dst = append(dst, '{')
	uses := map[string]int{} // a name may have a dot
	for _, p := range u.parts {
		for uses[p.path]++; uses[p.path] > 1; uses[p.path]++ {
			p.path += "_" + strconv.Itoa(uses[p.path])
		}
		dst = append(AppendName(dst, strings.TrimPrefix(p.path, ".")), p.value...)
	}
	return append(dst, '}'), nil
}
