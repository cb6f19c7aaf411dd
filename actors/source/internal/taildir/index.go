package taildir

import "slices"

// storedIndex holds the stored streams of files that are not followed, by name, by
// inode and by path.
type storedIndex struct {
	byName  map[string]*storedStream
	byInode map[uint64][]*storedStream
	byPath  map[string][]*storedStream
}

func newStoredIndex() storedIndex {
	return storedIndex{map[string]*storedStream{}, map[uint64][]*storedStream{}, map[string][]*storedStream{}}
}

func (x storedIndex) add(s *storedStream) {
	x.byName[s.name] = s
	x.byInode[s.id.Inode] = append(x.byInode[s.id.Inode], s)
	x.byPath[s.path] = append(x.byPath[s.path], s)
}

func (x storedIndex) remove(s *storedStream) {
	delete(x.byName, s.name)
	removeFrom(x.byInode, s.id.Inode, s)
	removeFrom(x.byPath, s.path, s)
}

func removeFrom[K comparable](m map[K][]*storedStream, key K, s *storedStream) {
	if m[key] = slices.DeleteFunc(m[key], func(o *storedStream) bool { return o == s }); len(m[key]) == 0 {
		delete(m, key)
	}
}
