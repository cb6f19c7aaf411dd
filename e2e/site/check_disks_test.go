package site

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// checkDisks looks at the files of a running cluster; a start would delete the orphaned ones.
func checkDisks(c *cluster) {
	must := func(what string, check func() error) {
		c.journal.must(what, eventually(c.journal.ctx, func(context.Context) error { return check() }))
	}
	must("data disks are used", func() error { return checkDisksUsed(c.all()) })
	var report []string
	for _, n := range c.all() {
		must("data disks have no orphaned files", func() error { return checkLinks(n.Data, n.dataDisks()) })
		var counts []int
		for _, dir := range n.disks() {
			counts = append(counts, len(segmentsIn(dir)))
		}
		report = append(report, fmt.Sprint(n.Name(), " ", counts))
	}
	c.journal.must("segments are encrypted on every disk, or on none", checkPlaintext(c))
	c.journal.note("  segments by disk: %s", strings.Join(report, ", "))
}

// filesIn lists the files of one type below dir.
func filesIn(dir string, fileType fs.FileMode) (paths []string) {
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type() == fileType { // files come and go
			paths = append(paths, path)
		}
		return nil
	})
	return paths
}

const regularFile fs.FileMode = 0

func segmentsIn(dirs ...string) (paths []string) {
	for _, dir := range dirs {
		paths = append(paths, filesIn(dir, regularFile)...)
	}
	return slices.DeleteFunc(paths, func(path string) bool { return filepath.Ext(path) != ".seg" })
}

// checkDisksUsed asks only for a majority: one node's few large replicas may all be on its main disk.
func checkDisksUsed(nodes []*node) error {
	var unused []string
	for _, n := range nodes {
		if harness.BytesIn(n.dataDisks()...) < harness.FramedValue {
			unused = append(unused, n.Name())
		}
	}
	if 2*len(unused) >= len(nodes) {
		return fmt.Errorf("those of %v have no records", unused)
	}
	return nil
}

// checkLinks wants one link on the main disk for each file of the data disks, and no other link.
func checkLinks(main string, dataDisks []string) (problems error) {
	unlinked := map[string]bool{}
	for _, dir := range dataDisks {
		dir, err := filepath.EvalSymlinks(dir)
		problems = errors.Join(problems, err)
		for _, path := range filesIn(dir, regularFile) {
			unlinked[path] = true
		}
		delete(unlinked, filepath.Join(dir, "disk.id"))
		delete(unlinked, filepath.Join(dir, "disk.lock"))
	}
	for _, link := range filesIn(filepath.Join(main, "segments"), fs.ModeSymlink) {
		target, err := filepath.EvalSymlinks(link)
		if !unlinked[target] {
			problems = errors.Join(problems, err, fmt.Errorf("%s has no file of its own on this node's disks", link))
		}
		delete(unlinked, target)
	}
	for path := range unlinked {
		problems = errors.Join(problems, fmt.Errorf("no link leads to %s", path))
	}
	return problems
}

// checkPlaintext must find the scans without encryption, which shows that it looks in the right places.
func checkPlaintext(c *cluster) error {
	var readable []string
	for _, n := range c.all() {
		for _, path := range segmentsIn(n.disks()...) {
			content, _ := os.ReadFile(path) // it may have been deleted
			if bytes.Contains(content, []byte(scanText)) {
				readable = append(readable, path)
			}
		}
	}
	if encrypted := c.keyFile != ""; encrypted != (len(readable) == 0) {
		return fmt.Errorf("encryption: %v; the segments with plaintext are %v", encrypted, readable)
	}
	return nil
}

func TestAFileWithoutALinkAndALinkWithoutAFileAreFound(t *testing.T) {
	main, disk := t.TempDir(), t.TempDir()
	file, link := filepath.Join(disk, "1.seg"), filepath.Join(main, "segments", "1.seg")
	harness.WriteFile(t, file, "records")
	harness.MustContain(t, fmt.Sprint(checkLinks(main, []string{disk})), "no link leads to")
	harness.Must(t, errors.Join(os.Mkdir(filepath.Dir(link), 0o700), os.Symlink(file, link)))
	harness.Must(t, checkLinks(main, []string{disk}))
	harness.Must(t, os.Remove(file))
	harness.MustContain(t, fmt.Sprint(checkLinks(main, []string{disk})), "has no file")
}
