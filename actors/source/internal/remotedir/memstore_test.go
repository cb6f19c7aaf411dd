package remotedir

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing/iotest"
	"time"
)

// memStore is a Store in memory, with faults.
type memStore struct {
	mu       sync.Mutex
	files    map[string]*memFile
	versions int
	down     bool
	cutAfter int // a connection breaks after this many bytes; 0 is never
}

type memFile struct {
	Entry
	data []byte
	err  error // of Stat
}

var errDown = errors.New("the store is down")

func (m *memStore) change(do func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	do()
}

func (m *memStore) put(name, data string) {
	m.change(func() {
		m.versions++
		m.files[name] = &memFile{data: []byte(data), Entry: Entry{
			Path: name, Size: int64(len(data)), Version: strconv.Itoa(m.versions), Modified: time.Unix(int64(m.versions), 0),
		}}
	})
}

func (m *memStore) names() (names []string) {
	m.change(func() { names = slices.Sorted(maps.Keys(m.files)) })
	return names
}

func (m *memStore) List(_ context.Context, dir string, visit func(Entry) error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.down {
		return errDown
	}
	entries := map[string]Entry{}
	for name, f := range m.files {
		rest, below := strings.CutPrefix(name, dir+"/")
		if sub, _, nested := strings.Cut(rest, "/"); below && nested {
			entries[sub] = Entry{Path: path.Join(dir, sub), Dir: true}
		} else if below {
			entries[rest] = f.Entry
		}
	}
	for _, e := range entries {
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

func (m *memStore) Stat(_ context.Context, name string) (Entry, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if f := m.files[name]; f != nil {
		return f.Entry, f.err
	}
	return Entry{}, fs.ErrNotExist
}

func (m *memStore) Open(_ context.Context, file Entry, offset int64) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	var r io.Reader = bytes.NewReader(m.files[file.Path].data[offset:])
	if m.cutAfter > 0 {
		r = io.MultiReader(io.LimitReader(r, int64(m.cutAfter)), iotest.ErrReader(errDown))
	}
	return io.NopCloser(r), nil
}

func (m *memStore) Rename(_ context.Context, from, to string) error {
	m.change(func() {
		m.files[to] = m.files[from]
		m.files[to].Path = to
		delete(m.files, from)
	})
	return nil
}

func (m *memStore) Delete(_ context.Context, name string) error {
	m.change(func() { delete(m.files, name) })
	return nil
}

func (m *memStore) Close() {}
