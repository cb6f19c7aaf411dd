package harness

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// Verdict is what became of the lines 0 to sent-1.
type Verdict struct {
	Sent  int
	Lost  []int
	Twice []string // id and where it was found again
	Wrong []string // a line that nobody sent, and where
	Torn  int      // of these, the last of a file, without its end
}

func (v Verdict) Clean() bool { return len(v.Lost)+len(v.Twice)+len(v.Wrong) == 0 }

func (v Verdict) String() string {
	s := fmt.Sprintf("sent %d, lost %d, twice %d, wrong %d", v.Sent, len(v.Lost), len(v.Twice), len(v.Wrong))
	if len(v.Lost) > 0 {
		s += "\nlost: " + Ranges(v.Lost)
	}
	for _, few := range [][]string{v.Twice, v.Wrong} {
		for _, one := range few[:min(10, len(few))] {
			s += "\n" + one
		}
	}
	return s
}

// Ranges writes ascending numbers as 3-5 9.
func Ranges(ids []int) string {
	var parts []string
	for i := 0; i < len(ids); {
		j := i
		for j+1 < len(ids) && ids[j+1] == ids[j]+1 {
			j++
		}
		if len(parts) == 20 {
			return strings.Join(append(parts, "..."), " ")
		}
		if i == j {
			parts = append(parts, strconv.Itoa(ids[i]))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d", ids[i], ids[j]))
		}
		i = j + 1
	}
	return strings.Join(parts, " ")
}

// CheckOutput reads every file in the directories, each of which must consist of
// whole lines that were sent.
func CheckOutput(t *testing.T, sent int, dirs ...string) Verdict {
	t.Helper()
	v := Verdict{Sent: sent}
	first := make([]string, sent) // where each id was seen first
	for _, dir := range dirs {
		err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() {
				return err
			}
			return v.read(path, first)
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for id, where := range first {
		if where == "" {
			v.Lost = append(v.Lost, id)
		}
	}
	return v
}

func (v *Verdict) read(path string, first []string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	r := bufio.NewReaderSize(f, 1<<16)
	for n := 1; ; n++ {
		line, err := r.ReadString('\n')
		if errors.Is(err, io.EOF) && line == "" {
			return nil
		}
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		where := fmt.Sprintf("%s:%d", path, n)
		id, ok := IDOf(line)
		switch {
		case !ok || id >= v.Sent:
			v.Wrong = append(v.Wrong, fmt.Sprintf("wrong: %s: %.80q", where, line))
			if line[len(line)-1] != '\n' {
				v.Torn++
			}
		case first[id] != "":
			v.Twice = append(v.Twice, fmt.Sprintf("twice: %d: %s and %s", id, first[id], where))
		default:
			first[id] = where
		}
	}
}

// IDOf reads a stamped line, with its line end.
func IDOf(line string) (id int, ok bool) {
	const tail = len(" crc=12345678\n")
	if len(line) < 14+tail || line[:4] != "seq=" || line[len(line)-1] != '\n' {
		return 0, false
	}
	body := line[:len(line)-tail]
	if line[len(body):] != fmt.Sprintf(" crc=%08x\n", crc32.ChecksumIEEE([]byte(body))) {
		return 0, false
	}
	id, err := strconv.Atoi(line[4:13])
	return id, err == nil && id >= 0
}
