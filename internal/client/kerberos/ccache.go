package kerberos

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/binread"
)

// cachePath finds the file in which kinit keeps its tickets.
func cachePath(getenv func(string) string, conf krb5Conf) (string, error) {
	uid := strconv.Itoa(os.Getuid())
	name := getenv("KRB5CCNAME")
	if name == "" {
		name = conf.first("libdefaults", "default_ccache_name")
		if name == "" || strings.HasPrefix(name, "KEYRING:") || strings.HasPrefix(name, "KCM:") {
			name = "/tmp/krb5cc_" + uid // as Java, which reads only files
		}
		name = strings.NewReplacer("%{uid}", uid, "%{USERID}", uid, "%{euid}", strconv.Itoa(os.Geteuid()),
			"%{username}", getenv("USER"), "%{TEMP}", cmp.Or(getenv("TMPDIR"), "/tmp")).Replace(name)
	}
	switch kind, path, typed := strings.Cut(name, ":"); {
	case !typed || strings.Contains(kind, "/"):
		return name, nil
	case kind == "FILE":
		return path, nil
	case kind == "DIR" && strings.HasPrefix(path, ":"):
		return path[1:], nil
	case kind == "DIR":
		primary, _ := readFile(filepath.Join(path, "primary"))
		return filepath.Join(path, cmp.Or(strings.TrimSpace(string(primary)), "tkt")), nil
	}
	return "", fmt.Errorf("the ticket cache %q is not a file; set KRB5CCNAME=FILE:/path for kinit and for sluice, or use a keytab", name)
}

// cacheReader reads versions 3 and 4 of MIT's file format. gokrb5's reader is not used:
// it panics on a short file, which is what a reader sees while kinit writes.
type cacheReader struct {
	binread.Reader
	size    int // of the file
	version uint32
}

func (r *cacheReader) data() []byte    { return r.Take(int(r.Uint32())) }
func (r *cacheReader) time() time.Time { return time.Unix(int64(r.Uint32()), 0) }

func (r *cacheReader) principal() Principal {
	r.Take(4) // name type
	count, realm := r.Uint32(), string(r.data())
	var components []string
	for ; count > 0 && !r.Failed(); count-- {
		components = append(components, string(r.data()))
	}
	return principalOf(components, realm)
}

// cacheEntry is a ticket in a cache, with what it takes to replace it.
type cacheEntry struct {
	*ticket
	version      uint32
	from, to     int    // offsets in the file
	names        []byte // the client and the server, encoded
	restrictions []byte // the addresses and the authorization data, encoded
}

// since returns what was read after r.Rest() was mark.
func (r *cacheReader) since(mark []byte) []byte { return mark[:len(mark)-r.Len()] }

// credential returns an entry and its ticket, still encoded.
func (r *cacheReader) credential() (cacheEntry, []byte) {
	mark := r.Rest()
	t := &ticket{client: r.principal(), server: r.principal()}
	entry := cacheEntry{ticket: t, version: r.version, from: r.size - len(mark), names: r.since(mark)}
	if r.version == 3 {
		r.Take(2) // the key type is written twice
	}
	t.key.KeyType, t.key.KeyValue = int32(r.Uint16()), r.data()
	t.authTime = r.time()
	t.start, t.end, t.renewUntil = r.time(), r.time(), r.time()
	if t.start.Unix() == 0 {
		t.start = t.authTime
	}
	r.Take(1) // is_skey
	copy(t.flags[:], r.Take(4))
	mark = r.Rest()
	for range 2 { // addresses, then authorization data
		for count := r.Uint32(); count > 0 && !r.Failed(); count-- {
			r.Take(2)
			r.data()
		}
	}
	entry.restrictions = r.since(mark)
	encoded := r.data()
	r.data() // second ticket
	entry.to = r.size - r.Len()
	return entry, encoded
}

// parseCache returns the ticket-granting ticket of the cache's principal that ends last.
func parseCache(b []byte) (*cacheEntry, error) {
	r := cacheReader{Reader: binread.New(b), size: len(b)}
	magic := r.Uint8()
	if r.version = uint32(r.Uint8()); magic != 5 || r.version != 3 && r.version != 4 {
		return nil, errors.New("not a ticket cache of version 3 or 4")
	}
	if r.version == 4 {
		r.Take(int(r.Uint16()))
	}
	owner := r.principal()
	var best *cacheEntry
	for r.Len() > 0 {
		t, encoded := r.credential()
		if r.Failed() || t.client != owner || t.server != tgsOf(owner.Realm, owner.Realm) || t.wire.Unmarshal(encoded) != nil || t.check() != nil {
			continue
		}
		if best == nil || t.end.After(best.end) {
			best = &t
		}
	}
	if best == nil {
		return nil, errors.New("it holds no ticket-granting ticket")
	}
	return best, nil
}

func readCache(path string) (*ticket, error) {
	cacheAccess.Lock()
	defer cacheAccess.Unlock()
	b, err := readFile(path)
	if os.IsNotExist(err) {
		return nil, fmt.Errorf("no keytab is configured and there is no ticket cache at %s; configure a keytab or run kinit", path)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the ticket cache: %w", err)
	}
	t, err := parseCache(b)
	if err != nil {
		return nil, fmt.Errorf("ticket cache %s: %w; run kinit", path, err)
	}
	return t.ticket, nil
}

const (
	cacheLockWait  = 2 * time.Second
	cacheLockRetry = 20 * time.Millisecond
)

// cacheAccess is held while a ticket cache is open. A lock of fcntl keeps out only other
// processes, and ends when this one closes any descriptor of the file.
var cacheAccess sync.Mutex

// storeRenewal puts a renewed ticket in the place of its predecessor in the cache at path.
// It leaves alone a cache that kinit has rewritten or kdestroy has removed.
//
// It writes in place, under the lock that MIT's and Heimdal's libraries take. kinit replaces the
// file without that lock, so a rename could undo a concurrent kinit; a write to the old file cannot.
func storeRenewal(path string, renewed *ticket) error {
	cacheAccess.Lock()
	defer cacheAccess.Unlock()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if os.IsNotExist(err) {
		return nil
	}
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	old, err := lockAndRead(f)
	if err != nil {
		return err
	}
	entry, err := parseCache(old)
	if err != nil || !renewed.extends(entry.ticket) {
		return nil
	}
	encoded, err := entry.encode(renewed)
	if err != nil {
		return err
	}
	return overwrite(f, len(old), slices.Concat(old[:entry.from], encoded, old[entry.to:]))
}

func lockAndRead(f *os.File) ([]byte, error) {
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() || info.Size() > maxFileBytes {
		return nil, fmt.Errorf("it is not a regular file of at most %d MiB", maxFileBytes>>20)
	}
	for end := time.Now().Add(cacheLockWait); ; time.Sleep(cacheLockRetry) {
		err := syscall.FcntlFlock(f.Fd(), syscall.F_SETLK, &syscall.Flock_t{Type: syscall.F_WRLCK})
		if err == nil {
			return io.ReadAll(f)
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("cannot lock it: %w", err)
		}
	}
}

// overwrite grows the file first, so that a full disk leaves the old content whole.
func overwrite(f *os.File, oldSize int, content []byte) error {
	if len(content) > oldSize {
		if _, err := f.WriteAt(content[oldSize:], int64(oldSize)); err != nil {
			return errors.Join(err, f.Truncate(int64(oldSize)))
		}
	}
	if _, err := f.WriteAt(content, 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(content))), f.Sync())
}

// encode returns the entry with t in the place of its ticket.
func (e cacheEntry) encode(t *ticket) ([]byte, error) {
	wire, err := t.wire.Marshal()
	if err != nil {
		return nil, err
	}
	b := binary.BigEndian.AppendUint16(slices.Clone(e.names), uint16(t.key.KeyType))
	if e.version == 3 {
		b = binary.BigEndian.AppendUint16(b, uint16(t.key.KeyType))
	}
	b = append(b, framed(t.key.KeyValue)...)
	for _, moment := range []time.Time{t.authTime, t.start, t.end, t.renewUntil} {
		b = binary.BigEndian.AppendUint32(b, uint32(max(0, moment.Unix())))
	}
	const isSKey = 0
	return slices.Concat(b, []byte{isSKey}, t.flags[:], e.restrictions, framed(wire), framed(nil)), nil
}
