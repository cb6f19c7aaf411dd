package datadir

import (
	"bufio"
	"bytes"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/checksum"
	"github.com/sluicehq/sluice/persistence/internal/health"
	"github.com/sluicehq/sluice/persistence/record"
)

// The sums are the checksums of Badger's files at a clean stop. Badger itself
// answers damage of a table by a crash or by "not found". Of segments only the
// sizes are noted: their frames have checksums of their own. And of every log
// the end is, as the store knew it: a compaction of Badger that comes to a block
// it cannot read leaves out the rest of the table, and says nothing.

// WriteSums notes the checksum of every file of Badger.
func (dd *Dir) WriteSums(logs []Ended) error {
	sums, err := dd.sumFiles(false)
	if err != nil {
		return err
	}
	for _, l := range logs {
		sums[fmt.Sprintf("%s%08x/%d %q", endName, l.GID, l.Next, l.Name)] = 0
	}
	var b bytes.Buffer
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		fmt.Fprintf(&b, "%08x %s\n", sums[name], name)
	}
	fmt.Fprintf(&b, "%08x .\n", checksum.Of(b.Bytes()))
	return dd.writeFile("sums", b.Bytes())
}

// endName begins the lines that say where a log ended: its number, a slash, its
// next offset and its name follow.
const endName = "end/"

// Ended is a log as a clean stop has left it.
type Ended struct {
	GID  uint32
	Next record.Offset
	Name string
}

// LastEnds are the logs as the last clean stop has left them, by number; none
// where sums is missing or damaged.
func (dd *Dir) LastEnds() (all []Ended, err error) {
	b, err := os.ReadFile(filepath.Join(dd.Path, "sums"))
	if err != nil && !os.IsNotExist(err) { // CheckSums says that it is missing, or damaged
		return nil, err
	}
	sums, ok := parseSums(b)
	if !ok {
		return nil, nil
	}
	for _, name := range slices.Sorted(maps.Keys(sums)) {
		end, ok := strings.CutPrefix(name, endName)
		if !ok {
			continue
		}
		var e Ended
		if _, err := fmt.Sscanf(end, "%08x/%d %q", &e.GID, &e.Next, &e.Name); err != nil {
			return nil, fmt.Errorf("sums: %q: %w", name, err)
		}
		all = append(all, e)
	}
	return all, nil
}

// sumFiles skips a missing folder if it is checking, and follows one that is a link.
func (dd *Dir) sumFiles(checking bool) (map[string]uint32, error) {
	sums := map[string]uint32{}
	sum := crc32.New(checksum.Table)
	for _, folder := range []string{"badger", "segments"} {
		if _, err := os.Lstat(filepath.Join(dd.Path, folder)); checking && os.IsNotExist(err) {
			continue
		}
		root := filepath.Join(dd.Path, folder)
		visit := func(path string, d fs.DirEntry, err error) error {
			if err != nil || !d.Type().IsRegular() && (folder != "segments" || d.Type() != fs.ModeSymlink) || d.Name() == "LOCK" {
				return err
			}
			name, err := filepath.Rel(dd.Path, path)
			if err != nil {
				return err
			}
			if folder == "segments" {
				st, err := d.Info() // of a link itself: its disk may be offline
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
		}
		err := filepath.WalkDir(root, visit)
		if _, notLink := os.Readlink(root); err == nil && notLink == nil && checking { // it may have moved since the stop
			err = filepath.WalkDir(root+"/", visit)
		}
		if err != nil {
			return nil, err
		}
	}
	return sums, nil
}

// CheckSums compares Badger's files with those of the clean stop.
func (dd *Dir) CheckSums() ([]health.Doubt, error) {
	b, err := os.ReadFile(filepath.Join(dd.Path, "sums"))
	if os.IsNotExist(err) {
		return []health.Doubt{{What: "the checksum file \"sums\" is missing after a clean shutdown"}}, nil
	}
	if err != nil {
		return nil, err
	}
	want, ok := parseSums(b)
	if !ok {
		return []health.Doubt{{What: "the checksum file \"sums\" is damaged"}}, nil
	}
	got, err := dd.sumFiles(true) // the files of a missing folder are reported below
	if err != nil {
		return nil, err
	}
	var doubts []health.Doubt
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if strings.HasPrefix(name, endName) {
			continue // for LastEnds
		}
		path := filepath.Join(dd.Path, name)
		if sum, there := got[name]; !there {
			doubts = append(doubts, health.Doubt{What: path + " is missing"})
		} else if sum != want[name] {
			doubts = append(doubts, health.Doubt{What: path + " has changed since the last clean shutdown"})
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
			return sums, sum == checksum.Of(b[:size]) && size+len(lines.Text())+1 == len(b)
		}
		sums[name] = sum
		size += len(lines.Text()) + 1
	}
	return nil, false
}
