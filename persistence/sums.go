package persistence

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	badger "github.com/dgraph-io/badger/v4"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/persistence/segment"
)

// The sums are the checksums of Badger's files at a clean stop. Badger itself
// answers damage of a table by a crash or by "not found". Of segments only the
// sizes are noted: their frames have checksums of their own. And of every log
// the end is, as the store knew it: a compaction of Badger that comes to a block
// it cannot read leaves out the rest of the table, and says nothing.

// writeSums notes the checksum of every file of Badger.
func (dd *dataDir) writeSums(logs []*Log) error {
	sums, err := dd.sumFiles(false)
	if err != nil {
		return err
	}
	for _, l := range logs {
		sums[fmt.Sprintf("%s%08x/%d %q", endName, l.gid, l.Next(), l.name)] = 0
	}
	var b bytes.Buffer
	for _, name := range sortedKeys(sums) {
		fmt.Fprintf(&b, "%08x %s\n", sums[name], name)
	}
	fmt.Fprintf(&b, "%08x .\n", crc32.Checksum(b.Bytes(), segment.Table))
	return dd.writeFile("sums", b.Bytes())
}

// verifyTables says whether a table of Badger was damaged since it was opened:
// its checksum in sums must not be that of the damage. Badger's own check of one
// panics where it finds something.
func verifyTables(db *badger.DB) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("corrupt Badger table: %v", r)
		}
	}()
	return db.VerifyChecksum()
}

// endName begins the lines that say where a log ended: its number, a slash, its
// next offset and its name follow.
const endName = "end/"

// ended is a log as a clean stop has left it.
type ended struct {
	gid  uint32
	next record.Offset
	name string
}

// lastEnds are the logs as the last clean stop has left them, by number; none
// where sums is missing or damaged.
func (dd *dataDir) lastEnds() (all []ended, err error) {
	b, err := os.ReadFile(filepath.Join(dd.path, "sums"))
	if err != nil && !os.IsNotExist(err) { // checkSums says that it is missing, or damaged
		return nil, err
	}
	sums, ok := parseSums(b)
	if !ok {
		return nil, nil
	}
	for _, name := range sortedKeys(sums) {
		end, ok := strings.CutPrefix(name, endName)
		if !ok {
			continue
		}
		var e ended
		if n, err := fmt.Sscanf(end, "%08x/%d %q", &e.gid, &e.next, &e.name); n < 2 {
			return nil, fmt.Errorf("sums: %q: %w", name, err)
		} else if n == 2 { // earlier versions left out the name
			e.name = fmt.Sprintf("%08x", e.gid)
		}
		all = append(all, e)
	}
	return all, nil
}

// checkEnds compares the ends of the logs with those of the clean stop.
func (ld *loader) checkEnds() (doubts []Doubt, err error) {
	ends, err := ld.dir.lastEnds()
	for _, e := range ends {
		if l := ld.catalogue.byGID(e.gid); l == nil {
			doubts = append(doubts, Doubt{Log: e.name, Next: e.next, What: "the log existed at the last clean shutdown, but is missing from Badger"})
		} else if l.Next() < e.next {
			doubts = append(doubts, Doubt{Log: e.name, First: l.Next(), Next: e.next, What: "present at the last clean shutdown, but missing from Badger"})
		}
	}
	return doubts, err
}

func sortedKeys(m map[string]uint32) []string {
	var keys []string
	for k := range m {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

func (dd *dataDir) sumFiles(skipMissing bool) (map[string]uint32, error) {
	sums := map[string]uint32{}
	sum := crc32.New(segment.Table)
	for _, folder := range []string{"badger", "segments"} {
		if _, err := os.Lstat(filepath.Join(dd.path, folder)); skipMissing && os.IsNotExist(err) {
			continue
		}
		err := filepath.WalkDir(filepath.Join(dd.path, folder), func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() || d.Name() == "LOCK" {
				return err
			}
			name, err := filepath.Rel(dd.path, path)
			if err != nil {
				return err
			}
			if folder == "segments" {
				st, err := d.Info()
				if err == nil {
					sums[name] = uint32(st.Size())
				}
				return err
			}
			h, err := os.Open(path)
			if err != nil {
				return err
			}
			defer h.Close()
			sum.Reset()
			_, err = io.Copy(sum, h)
			sums[name] = sum.Sum32()
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return sums, nil
}

// checkSums compares Badger's files with those of the clean stop.
func (dd *dataDir) checkSums() ([]Doubt, error) {
	b, err := os.ReadFile(filepath.Join(dd.path, "sums"))
	if os.IsNotExist(err) {
		return []Doubt{{What: "the checksum file \"sums\" is missing after a clean shutdown"}}, nil
	}
	if err != nil {
		return nil, err
	}
	want, ok := parseSums(b)
	if !ok {
		return []Doubt{{What: "the checksum file \"sums\" is damaged"}}, nil
	}
	got, err := dd.sumFiles(true) // the files of a missing folder are reported below
	if err != nil {
		return nil, err
	}
	var doubts []Doubt
	for _, name := range sortedKeys(want) {
		if strings.HasPrefix(name, endName) {
			continue // for checkEnds
		}
		path := filepath.Join(dd.path, name)
		if sum, there := got[name]; !there {
			doubts = append(doubts, Doubt{What: path + " is missing"})
		} else if sum != want[name] {
			doubts = append(doubts, Doubt{What: path + " has changed since the last clean shutdown"})
		}
	}
	return doubts, nil
}

func parseSums(b []byte) (map[string]uint32, bool) {
	sums := map[string]uint32{}
	lines := bufio.NewScanner(bytes.NewReader(b))
	size := 0
	for lines.Scan() {
		var sum uint32
		hex, name, ok := strings.Cut(lines.Text(), " ")
		if _, err := fmt.Sscanf(hex, "%08x", &sum); err != nil || !ok {
			return nil, false
		}
		if name == "." {
			return sums, sum == crc32.Checksum(b[:size], segment.Table) && size+len(lines.Text())+1 == len(b)
		}
		sums[name] = sum
		size += len(lines.Text()) + 1
	}
	return nil, false
}
