package persistence_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/segment"
)

// suiteKeys encrypt the stores of all tests if SLUICE_ENCRYPT is 1, and are nil otherwise.
var suiteKeys = func() *encryption.Keyring {
	if os.Getenv("SLUICE_ENCRYPT") != "1" {
		return nil
	}
	return keyring("suite")
}()

// needsPlaintext skips a test that searches the files for a payload.
func needsPlaintext(t *testing.T) {
	if suiteKeys != nil {
		t.Skip("skipped: it searches the files for a payload, and SLUICE_ENCRYPT is 1")
	}
}

// keyring has keys that follow from their ids, so that a child process has the same. The
// first is active.
func keyring(ids ...string) *encryption.Keyring {
	r := encryption.NewKeyring("test keys")
	for _, id := range ids {
		if err := r.Add(id, fmt.Appendf(nil, "%32s", id)); err != nil {
			panic(err)
		}
	}
	return r
}

func withKeys(r *encryption.Keyring) func(*persistence.Options) {
	return func(o *persistence.Options) { o.Keys = r }
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// readTree returns the content of every file below dir.
func readTree(t testing.TB, dir string) map[string]string {
	t.Helper()
	files := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(filepath.Join(dir, name))
		files[name] = string(b)
		return err
	}))
	return files
}

const stateCanary = "a secret in the state of a log"

// plant stores batches 0 to 5 in Badger and in segments, each with a change of state.
func plant(t testing.TB, s *persistence.Store) {
	t.Helper()
	l := openLog(t, s, "a", persistence.LogOptions{State: [][]byte{checkpoint("a", -1)}})
	for n := range 6 {
		w := appendOf(l, n, mixedSize(n), 1)
		w.Sets = []persistence.KV{{Key: checkpoint("a", 0), Value: []byte(stateCanary)}}
		submit(t, s, w)
	}
}

func expectPlanted(t testing.TB, s *persistence.Store) {
	t.Helper()
	expect(t, openLog(t, s, "a", persistence.LogOptions{State: [][]byte{checkpoint("a", -1)}}), seeds(6), mixedSize)
}

// readable returns which kinds of files below dir show what plant has stored.
func readable(t testing.TB, dir string) string {
	found := map[string]bool{}
	for name, content := range readTree(t, dir) {
		if strings.Contains(content, string(batch(0, 100)[16:])) || strings.Contains(content, string(batch(1, 100)[16:])) {
			found["batch in "+filepath.Ext(name)] = true
		}
		if strings.Contains(content, stateCanary) {
			found["state in "+filepath.Ext(name)] = true
		}
	}
	return strings.Join(slices.Sorted(maps.Keys(found)), ", ")
}

func TestNoPayloadOrStateIsReadableInAnEncryptedStore(t *testing.T) {
	for _, keys := range []*encryption.Keyring{nil, keyring("k")} {
		dir := t.TempDir()
		s := open(t, dir, tinySegments, withKeys(keys))
		plant(t, s)
		killed := copyOf(t, dir)
		closeStore(t, s)
		for dir, badger := range map[string]string{killed: ".mem", dir: ".sst"} {
			got := readable(t, dir)
			if keys != nil && got != "" {
				t.Errorf("with encryption there is plaintext: %s", got)
			}
			for _, want := range []string{"batch in .seg", "state in .seg", "batch in " + badger, "state in " + badger} {
				if keys == nil && !strings.Contains(got, want) {
					t.Errorf("without encryption the search finds only %q, and no %s", got, want)
				}
			}
		}
		if keys != nil { // the child process of this recovery needs the key too
			s = open(t, killed, withKeys(keys))
			expectPlanted(t, s)
			closeStore(t, s)
		}
	}
}

func TestAMissingOrWrongKeyIsNoDamageAndChangesNothing(t *testing.T) {
	encrypted, plain := t.TempDir(), t.TempDir()
	s := open(t, encrypted, withKeys(keyring("k")))
	plant(t, s)
	closeStore(t, s)
	closeStore(t, open(t, plain, withKeys(nil)))
	sameID := encryption.NewKeyring("test keys")
	must(t, sameID.Add("k", make([]byte, 32)))
	for _, c := range []struct {
		dir  string
		keys *encryption.Keyring
		want string
	}{
		{encrypted, nil, "encrypted with key k, and no key file is given"},
		{encrypted, keyring("other"), "which test keys does not have"},
		{encrypted, sameID, "is a different one"},
		{plain, keyring("k"), "created without it"},
	} {
		must(t, os.WriteFile(filepath.Join(c.dir, "lock"), []byte("1 earlier\n"), 0o600))
		before := readTree(t, c.dir)
		o := persistence.Options{Log: quiet, Keys: c.keys}
		_, openErr := persistence.Open(c.dir, o)
		_, checkErr := persistence.Check(c.dir, o)
		_, repairErr := persistence.Repair(c.dir, true, o)
		for _, err := range []error{openErr, checkErr, repairErr} {
			if !errors.Is(err, encryption.ErrKey) || errors.As(err, new(*persistence.ErrDamaged)) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, want a key error that says %q", err, c.want)
			}
		}
		if !maps.Equal(readTree(t, c.dir), before) {
			t.Errorf("%s: the directory has changed", c.want)
		}
	}
}

func TestOneCopyOfTheDataKeysIsEnoughAndNoneIsNotRepaired(t *testing.T) {
	tier.Long(t)
	dir, keys := t.TempDir(), withKeys(keyring("k"))
	s := open(t, dir, keys)
	plant(t, s)
	closeStore(t, s)
	for _, name := range []string{"keys", "keys.copy"} { // the first must have been rewritten for the second
		flipAt(t, filepath.Join(dir, name), 30)
		s = open(t, dir, keys)
		expectPlanted(t, s)
		closeStore(t, s)
	}
	must(t, errors.Join(os.Remove(filepath.Join(dir, "keys")), os.Remove(filepath.Join(dir, "keys.copy"))))
	before := readTree(t, dir)
	if _, err := persistence.Repair(dir, true, persistence.Options{Log: quiet, Keys: keyring("k")}); err == nil || !strings.Contains(err.Error(), "both copies") {
		t.Errorf("a repair without data keys: got %v", err)
	}
	if !maps.Equal(readTree(t, dir), before) {
		t.Error("the repair has changed the directory")
	}
}

// crashCopies copies the directory before each step of a rotation, as a crash would leave it.
type crashCopies struct {
	t      *testing.T
	dir    string
	copies []string
}

func (c *crashCopies) Before(op, _ string) error {
	if op == persistence.OpKeys {
		c.copies = append(c.copies, copyOf(c.t, c.dir))
	}
	return nil
}

func TestARotationSurvivesACrashAtEveryStepAndFreesTheOldKey(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	s := open(t, dir, withKeys(keyring("old")))
	plant(t, s)
	closeStore(t, s)
	registry := readTree(t, dir)["badger/KEYREGISTRY"]

	crashes := &crashCopies{t: t, dir: dir}
	closeStore(t, open(t, dir, withKeys(keyring("new", "old")), withFaults(crashes)))
	if len(crashes.copies) != 3 {
		t.Fatalf("the rotation took %d steps, want one for each copy of the data keys and one for Badger", len(crashes.copies))
	}
	if now := readTree(t, dir)["badger/KEYREGISTRY"]; len(now) <= len(registry) || strings.HasPrefix(now, registry) {
		t.Error("Badger's registry was not rewritten with one more key")
	}
	for _, dir := range append(crashes.copies, dir) {
		closeStore(t, open(t, dir, withKeys(keyring("new", "old")), skipChild))
		s := open(t, dir, withKeys(keyring("new")))
		expectPlanted(t, s)
		closeStore(t, s)
		if _, err := tryOpen(t, dir, withKeys(keyring("old"))); !errors.Is(err, encryption.ErrKey) {
			t.Errorf("the old key alone: got %v, want a key error", err)
		}
	}
}

func TestARunningStoreRotatesItsKey(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, withKeys(keyring("old")))
	defer closeStore(t, s)
	l := openLog(t, s, "a", persistence.LogOptions{})
	submit(t, s, appendOf(l, 0, framedSize, 1))
	stale := readTree(t, dir)["keys"]
	must(t, s.RotateKey(keyring("new", "old")))
	submit(t, s, appendOf(l, 1, framedSize, 1))

	killed := copyOf(t, dir)
	must(t, os.WriteFile(filepath.Join(killed, "keys"), []byte(stale), 0o600)) // must not replace the newer copy
	again := open(t, killed, withKeys(keyring("new")), skipChild)
	defer closeStore(t, again)
	expect(t, openLog(t, again, "a", persistence.LogOptions{}), seeds(2), framed)
}

// convert restores a snapshot of s into a new store with keys.
func convert(t *testing.T, s *persistence.Store, keys *encryption.Keyring) (dir string) {
	t.Helper()
	dir = t.TempDir()
	p := snapshotOf(t, s)
	defer p.Close()
	r, err := persistence.BeginRestore(dir, p.Info, persistence.RestoreOptions{
		Options: persistence.Options{Log: quiet, Keys: keys}, Source: s.Cipher(), KeepOffsets: true,
	})
	must(t, err)
	must(t, errors.Join(p.Keys(r.Set), p.Segments(r.File)))
	_, err = r.Finish()
	must(t, err)
	return dir
}

func TestARestoreEncryptsReencryptsAndDecrypts(t *testing.T) {
	tier.Long(t)
	s := open(t, t.TempDir(), withKeys(nil), func(o *persistence.Options) { o.SegmentBytes = 8 * framedSize })
	plant(t, s)
	want := map[string][]stored{}
	for _, name := range []string{"punched", "compacted"} {
		appendFramed(t, s, openLog(t, s, name, persistence.LogOptions{}), 0, 10)
	}
	trimTo(t, s, openLog(t, s, "punched", persistence.LogOptions{}), 3)
	must(t, rewriteBelow(openLog(t, s, "compacted", persistence.LogOptions{}), 6))
	reclaimAll(t, s)

	for _, keys := range []*encryption.Keyring{keyring("first"), keyring("second"), nil} {
		for _, name := range []string{"punched", "compacted"} {
			l := openLog(t, s, name, persistence.LogOptions{})
			submit(t, s, appendOf(l, int(l.Next()), framedSize, 1)) // continues the restored segment
			want[name] = mustWalk(t, l)
		}
		dir := convert(t, s, keys)
		closeStore(t, s)
		if got := readable(t, dir); (got == "") != (keys != nil) {
			t.Errorf("restored with keys %v: plaintext %q", keys, got)
		}
		segments, _ := filepath.Glob(filepath.Join(dir, "segments", "*"))
		for _, folder := range segments {
			ids, err := segment.List(folder)
			must(t, err)
			for _, id := range ids {
				if holes, err := segment.Salvage(folder, id, func(*segment.Frame) error { return nil }); err != nil || len(holes) > 0 {
					t.Errorf("%s has the holes %v, %v", segment.Path(folder, id), holes, err)
				}
			}
		}
		s = open(t, dir, withKeys(keys))
		expectPlanted(t, s)
		for name := range want {
			if got := mustWalk(t, openLog(t, s, name, persistence.LogOptions{})); !slices.Equal(got, want[name]) {
				t.Errorf("%s restored with keys %v: got %v, want %v", name, keys, got, want[name])
			}
		}
	}
	closeStore(t, s)
}

// Without a key in its registry Badger would go on in plaintext.
func TestABadgerThatHasLostItsKeysIsRefused(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir, withKeys(keyring("k")))
	defer closeStore(t, s)
	const headBytes = 28
	zero := func(path string) error { return errors.Join(os.Truncate(path, headBytes), os.Truncate(path, 100)) }
	for _, harm := range []func(string) error{os.Remove, zero} {
		killed := copyOf(t, dir)
		must(t, harm(filepath.Join(killed, "badger", "KEYREGISTRY")))
		if _, err := tryOpen(t, killed, withKeys(keyring("k")), skipChild); !errors.As(err, new(*persistence.ErrDamaged)) || !strings.Contains(err.Error(), "KEYREGISTRY is missing or corrupt") {
			t.Errorf("got %v, want damage that names the registry", err)
		}
	}
}

// A segment of a twin store has valid checksums, so only authentication can tell.
func TestAFrameThatIsNotAuthenticIsNeverServed(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	for _, dir := range dirs {
		s := open(t, dir, withKeys(keyring("k")))
		appendFramed(t, s, openLog(t, s, "a", persistence.LogOptions{}), 0, 2)
		closeStore(t, s)
	}
	name := "segments/00000001/00000001.seg"
	twin := []byte(readTree(t, dirs[1])[name])
	if own := readTree(t, dirs[0])[name]; bytes.Contains(twin, []byte(own[len(own)-64:])) {
		t.Error("two stores have encrypted the same batch alike")
	}
	must(t, errors.Join(os.WriteFile(filepath.Join(dirs[0], name), twin, 0o600), os.RemoveAll(filepath.Join(dirs[0], "badger"))))
	_, err := tryOpen(t, dirs[0], withKeys(keyring("k")))
	if !errors.As(err, new(*persistence.ErrDamaged)) || !strings.Contains(err.Error(), "authentication failed") {
		t.Errorf("got %v, want damage that names the failed authentication", err)
	}
}
