package storeplace

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/storedir"
	"github.com/sluicehq/sluice/topologies"
)

const (
	userDirPrefix = "sluice-"
	// pruneAbove is how many pointers a directory holds before those to missing stores are removed.
	// Until then one to a disk that is not mounted stays.
	pruneAbove = 256
	// keepFor is how far ahead a pointer's times are set, since tmpwatch and systemd-tmpfiles delete old files.
	keepFor = 20 * 365 * 24 * time.Hour

	publicMode  = 0o644
	privateMode = 0o600
)

// Registry has a pointer to each store that has run with one configuration, whatever --data, HOME
// and the user were. The pointers lie in a directory for each user below Machine, and also in the
// home directory, since a service may have a private /var/tmp.
//
// Only a directory that this user owns, and no other can write to, is trusted. A pointer is public,
// and so noticed by other users, only while its store may hold events.
type Registry struct {
	Machine, Home string // either may be empty
	// Keys are the names of the configuration. Any one of them finds a pointer.
	Keys []string
}

// Foreign is a store of another user.
type Foreign struct {
	Dir  string
	User int
}

func (r Registry) inMachine() string {
	return filepath.Join(r.Machine, userDirPrefix+strconv.Itoa(os.Geteuid()))
}

func (r Registry) inHome() string { return filepath.Join(r.Home, ".flume", "sluice", ".configs") }

func (r Registry) dirs() (dirs []string) {
	if r.Machine != "" {
		dirs = append(dirs, r.inMachine())
	}
	if r.Home != "" {
		dirs = append(dirs, r.inHome())
	}
	return dirs
}

func pointerPath(dir, key string) string {
	return filepath.Join(dir, fmt.Sprintf("%.8x.", sha256.Sum256([]byte(key))))
}

// pointersTo are the paths in dir of the pointers to store.
func (r Registry) pointersTo(store, dir string) (paths []string) {
	for _, key := range r.Keys {
		paths = append(paths, fmt.Sprintf("%s%.8x", pointerPath(dir, key), sha256.Sum256([]byte(store))))
	}
	return paths
}

func (r Registry) pointersIn(dir string) (pointers []Entry) {
	for _, key := range r.Keys {
		pointers = append(pointers, withPrefix(pointerPath(dir, key), "")...)
	}
	return pointers
}

// Add remembers store. It fails only if no pointer could be written.
func (r Registry) Add(store string, public bool) error {
	var errs []error
	if r.Machine != "" {
		errs = append(errs, r.addIn(r.inMachine(), store, public))
	}
	// After sudo the home may be another's. A trial leaves nothing in a lasting home.
	if isOwn(r.Home) && (!isScratch(store) || isScratch(r.Home)) {
		err := os.MkdirAll(filepath.Dir(r.inHome()), 0o700)
		errs = append(errs, cmp.Or(err, r.addIn(r.inHome(), store, public)))
	}
	if slices.Contains(errs, nil) {
		return nil
	}
	return errors.Join(errs...)
}

func (r Registry) addIn(dir, store string, public bool) error {
	if err := os.Mkdir(dir, 0o755); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	if !isTrusted(dir) {
		return fmt.Errorf("another user can write to %s; remove it", dir)
	}
	prune(dir)
	mode, until := fs.FileMode(privateMode), time.Now().Add(keepFor)
	if public {
		mode = publicMode
	}
	errs := []error{os.Chmod(dir, 0o755)} // despite the umask
	for _, path := range r.pointersTo(store, dir) {
		errs = append(errs, point(path, store), os.Chmod(path, mode), os.Chtimes(path, until, until))
	}
	return errors.Join(errs...)
}

func prune(dir string) {
	pointers := withPrefix(dir+"/", "")
	if len(pointers) <= pruneAbove {
		return
	}
	for _, p := range pointers {
		if isMissing(storedir.Follow(p.Dir)) {
			_ = os.Remove(p.Dir) // another start may have done so
		}
	}
}

// Stores are those that this user has added and that are still there, each once.
func (r Registry) Stores() (stores []string) {
	var pointers []Entry
	for _, dir := range r.dirs() {
		if isTrusted(dir) {
			pointers = append(pointers, r.pointersIn(dir)...)
		}
	}
	for _, e := range directories(pointers) {
		stores = append(stores, e.Dir)
	}
	return stores
}

// Foreign are the stores that public pointers of other users name. Anybody can write such a
// pointer, so the caller must not open them.
func (r Registry) Foreign() (stores []Foreign) {
	if r.Machine == "" {
		return nil
	}
	for _, dir := range withPrefix(filepath.Join(r.Machine, userDirPrefix), "") {
		user, ok := soleWriter(dir.Dir)
		if !ok || user == os.Geteuid() {
			continue
		}
		for _, p := range r.pointersIn(dir.Dir) {
			info, err := os.Lstat(p.Dir)
			if to := storedir.Follow(p.Dir); err == nil && info.Mode() == publicMode && to != p.Dir && !isMissing(to) {
				stores = append(stores, Foreign{Dir: to, User: user})
			}
		}
	}
	return stores
}

// soleWriter returns the owner of a directory that is no link, and to which nobody else can write.
func soleWriter(dir string) (user int, ok bool) {
	info, err := os.Lstat(dir)
	if err != nil || !info.IsDir() || info.Mode()&0o022 != 0 {
		return 0, false
	}
	return int(info.Sys().(*syscall.Stat_t).Uid), true
}

func isTrusted(dir string) bool {
	user, ok := soleWriter(dir)
	return ok && user == os.Geteuid()
}

func isOwn(path string) bool {
	var stat syscall.Stat_t
	return syscall.Stat(path, &stat) == nil && int(stat.Uid) == os.Geteuid()
}

// isMissing is false for a path that this user may not see.
func isMissing(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

func isScratch(path string) bool { return isBelow(path, os.TempDir()) }

func isBelow(path, dir string) bool {
	return strings.HasPrefix(path+"/", strings.TrimSuffix(dir, "/")+"/")
}

// Found is a store, or a directory that an agent has reserved for one. At most one flag is set.
type Found struct {
	Entry
	Inside  bool // it lies in or beside one of the agent's Dirs
	Linked  bool // a pointer of one of these leads to it
	Default bool // it is among the Shared entries of the agent's name
}

// Stores lists each store that can be found from here once, whoever owns it. missing tells of a
// pointer in a checkpointDir that leads to nothing.
func (p *Places) Stores() (all []Found, missing error) {
	var mine []Entry
	own, shared := p.Split()
	if own != nil {
		mine, missing = own.ownStores()
	}
	_, defaults := Of(&topologies.Agent{Name: p.agent.Name, Sources: p.agent.Sources}, p.home).Split()
	byName := append(shared.Entries(), defaults.Entries()...)
	others := withPrefix(p.recordsDir()+"/", "where it was")
	for _, dir := range shared.OfAnyAgent() {
		name, tag, tagged := strings.Cut(strings.TrimPrefix(filepath.Base(dir), "sluice-"), ".")
		if isDir(filepath.Join(dir, "agents", name)) && (!tagged || tagForm.MatchString("."+tag)) { // else it is set aside, as in a1.bak
			others = append(others, Entry{Dir: dir, Why: "where it was"})
		}
	}
	for _, c := range directories(slices.Concat(mine, byName, others)) {
		isMine, inside := holds(mine, c.Dir), holds(p.own, c.Dir)
		all = append(all, Found{Entry: c, Inside: isMine && inside, Linked: isMine && !inside, Default: !isMine && holds(byName, c.Dir)})
	}
	return all, missing
}

// withPrefix lists the entries of one directory whose paths begin with prefix.
func withPrefix(prefix, why string) (found []Entry) {
	parent, name := filepath.Split(prefix)
	entries, _ := os.ReadDir(parent) // a missing directory has none
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), name) {
			found = append(found, Entry{Dir: parent + e.Name(), Why: why})
		}
	}
	return found
}

// directories are those that places are or point to, each once.
func directories(places []Entry) (found []Entry) {
	for _, p := range places {
		p.Dir = storedir.Follow(p.Dir)
		if isDir(p.Dir) && !holds(found, p.Dir) {
			found = append(found, p)
		}
	}
	return found
}
