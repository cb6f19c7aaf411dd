package file_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
)

// partMin is the smallest part of a multipart upload but the last: S3's 5 MiB, scaled down.
const partMin = 60

// objectStore has the operations of S3 and no others: an object cannot be appended
// to, truncated or renamed, and the parts of an upload cannot be read back.
type objectStore struct {
	mu      sync.Mutex
	objects map[string]object
	uploads map[string]*multipart // by upload ID
}

type object struct {
	data  []byte
	owner string // user metadata
}

type multipart struct {
	key, owner string
	parts      [][]byte
}

func newObjectStore() *objectStore {
	return &objectStore{objects: map[string]object{}, uploads: map[string]*multipart{}}
}

// objectClient is one process's connection to the store.
type objectClient struct {
	store *objectStore
	fault func() error // called before and after each request
}

// do is one atomic request. A fault after it loses only the response.
func (c objectClient) do(request func(*objectStore) error) error {
	if err := c.fault(); err != nil {
		return err
	}
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	return errors.Join(request(c.store), c.fault())
}

func (c objectClient) put(key string, data []byte) error {
	return c.do(func(s *objectStore) error {
		s.objects[key] = object{data: bytes.Clone(data)}
		return nil
	})
}

func (c objectClient) get(key string) (o object, found bool, err error) {
	err = c.do(func(s *objectStore) error {
		o, found = s.objects[key]
		return nil
	})
	return o, found, err
}

func (c objectClient) list(prefix string) (keys []string, err error) {
	err = c.do(func(s *objectStore) error {
		keys = slices.DeleteFunc(slices.Sorted(maps.Keys(s.objects)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
		return nil
	})
	return keys, err
}

func (c objectClient) deleteObjects(keys []string) error {
	return c.do(func(s *objectStore) error {
		for _, key := range keys {
			delete(s.objects, key)
		}
		return nil
	})
}

func (c objectClient) createUpload(key, owner string) (id string, err error) {
	id = rand.Text()
	return id, c.do(func(s *objectStore) error {
		s.uploads[id] = &multipart{key: key, owner: owner}
		return nil
	})
}

// findUpload returns the unfinished upload of key and the sizes of its parts; "" for none.
func (c objectClient) findUpload(key string) (id string, sizes []int64, err error) {
	err = c.do(func(s *objectStore) error {
		for other, u := range s.uploads {
			if u.key == key {
				id = other
				for _, part := range u.parts {
					sizes = append(sizes, int64(len(part)))
				}
				break
			}
		}
		return nil
	})
	return id, sizes, err
}

// uploadPart adds or replaces part number n, counted from 0.
func (c objectClient) uploadPart(id string, n int, data []byte) error {
	return c.do(func(s *objectStore) error {
		u := s.uploads[id]
		if u == nil {
			return errors.New("NoSuchUpload")
		}
		if n == len(u.parts) {
			u.parts = append(u.parts, nil)
		}
		u.parts[n] = bytes.Clone(data)
		return nil
	})
}

// completeUpload makes an object of the first count parts, unless the key exists.
func (c objectClient) completeUpload(id string, count int) error {
	return c.do(func(s *objectStore) error {
		u := s.uploads[id]
		if u == nil {
			return errors.New("NoSuchUpload")
		}
		if _, taken := s.objects[u.key]; taken {
			return fmt.Errorf("PreconditionFailed: %s exists", u.key)
		}
		if slices.ContainsFunc(u.parts[:max(count-1, 0)], func(part []byte) bool { return len(part) < partMin }) {
			return errors.New("EntityTooSmall")
		}
		s.objects[u.key] = object{bytes.Join(u.parts[:count], nil), u.owner}
		delete(s.uploads, id)
		return nil
	})
}

func (c objectClient) abortUpload(id string) error {
	return c.do(func(s *objectStore) error {
		delete(s.uploads, id)
		return nil
	})
}
