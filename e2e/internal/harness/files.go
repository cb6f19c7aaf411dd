package harness

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// CopyDir copies a directory; zeros at the end of a file stay a hole.
func CopyDir(t *testing.T, from, to string) {
	t.Helper()
	err := filepath.WalkDir(from, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		rel, _ := filepath.Rel(from, path)
		dst := filepath.Join(to, rel)
		if d.IsDir() {
			return os.MkdirAll(dst, 0o700)
		}
		if !d.Type().IsRegular() {
			return nil // a socket
		}
		b, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		if err := os.WriteFile(dst, TrimZeros(b), 0o600); err != nil {
			return err
		}
		return os.Truncate(dst, int64(len(b)))
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TrimZeros is bytes.TrimRight for very many zeros.
func TrimZeros(b []byte) []byte {
	zeros := make([]byte, 4<<10)
	for len(b) > len(zeros) && bytes.Equal(b[len(b)-len(zeros):], zeros) {
		b = b[:len(b)-len(zeros)]
	}
	return bytes.TrimRight(b, "\x00")
}

// FilesIn lists the files below dir that hold something, by kind.
func FilesIn(t *testing.T, dir string) map[string][]string {
	t.Helper()
	kinds := map[string][]string{}
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || strings.EqualFold(d.Name(), "lock") {
			return err
		}
		kind := filepath.Ext(d.Name())
		if kind == "" {
			kind = d.Name()
		}
		rel, err := filepath.Rel(dir, path)
		kinds[kind] = append(kinds[kind], rel)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return kinds
}

func WriteFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func LinesOfFiles(t *testing.T, files ...string) (lines []string) {
	t.Helper()
	for _, file := range files {
		text, err := os.ReadFile(file)
		Must(t, err)
		lines = slices.AppendSeq(lines, strings.Lines(string(text)))
	}
	return lines
}

// WorkDir is a directory for one test. Its path is short, for the sockets in
// it; it stays after a failure when SLUICE_KEEP is set.
func WorkDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "e2e-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() && os.Getenv("SLUICE_KEEP") != "" {
			t.Logf("kept: %s", dir)
			return
		}
		_ = os.RemoveAll(dir)
	})
	return dir
}

func LastLines(file string, count int) string {
	text, err := os.ReadFile(file)
	if err != nil {
		return err.Error()
	}
	text, _, _ = bytes.Cut(text, []byte("SIGQUIT: quit\n")) // the stacks of Confess would hide the messages
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	return "--- " + file + "\n" + strings.Join(lines[max(0, len(lines)-count):], "\n")
}

// BytesIn is the size of all files in the directories.
func BytesIn(dirs ...string) (sum int64) {
	for _, d := range dirs {
		_ = filepath.WalkDir(d, func(_ string, e os.DirEntry, err error) error {
			if err != nil || !e.Type().IsRegular() {
				return nil
			}
			if info, err := e.Info(); err == nil {
				sum += info.Size()
			}
			return nil
		})
	}
	return sum
}
