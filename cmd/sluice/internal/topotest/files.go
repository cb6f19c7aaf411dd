package topotest

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/report"
	"github.com/sluicehq/sluice/cmd/sluice/internal/topotest/testfile"
)

// ReadFiles reads all files before any test runs. Those with errors come first, so that
// they show at once, and those without a selected test are left out.
func ReadFiles(args []string, only *regexp.Regexp) ([]Loaded, error) {
	paths, err := findFiles(args)
	if err != nil {
		return nil, err
	}
	var bad, good []Loaded
	for _, path := range paths {
		switch file, errs := testfile.Read(path); {
		case len(errs) > 0:
			bad = append(bad, Loaded{Path: path, Errors: errs})
		case slices.ContainsFunc(file.Tests, func(t testfile.Test) bool { return only.MatchString(t.Name) }):
			good = append(good, Loaded{Path: path, File: file})
		}
	}
	if len(bad)+len(good) == 0 {
		return nil, fmt.Errorf("--run %q matches the name of no test", only)
	}
	return append(bad, good...), nil
}

// findFiles replaces each directory by the test files in it and below it.
func findFiles(args []string) (paths []string, err error) {
	for _, arg := range args {
		if info, err := os.Stat(arg); err != nil || !info.IsDir() {
			paths = append(paths, arg) // reading it says what is wrong
			continue
		}
		before := len(paths)
		// With the separator, a link to a directory is followed.
		root := arg + string(filepath.Separator)
		err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && path != root && strings.HasPrefix(entry.Name(), "."):
				return filepath.SkipDir
			case !entry.IsDir() && (strings.HasSuffix(path, "_test.yaml") || strings.HasSuffix(path, "_test.yml")):
				paths = append(paths, path)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		if len(paths) == before {
			return nil, fmt.Errorf("%s has no file that ends in _test.yaml; sluice test --init flume.conf writes one", arg)
		}
	}
	return paths, nil
}

// Timelines writes the SVG of each fault test into a directory. A nil one writes nothing.
type Timelines struct {
	Dir     string
	written []string
}

var notInFileName = regexp.MustCompile(`[^\pL\pN]+`)

func (t *Timelines) write(file *testfile.File, test *report.Test) error {
	if t == nil || test.Timeline == nil {
		return nil
	}
	base := strings.TrimSuffix(strings.TrimSuffix(filepath.Base(file.Path), filepath.Ext(file.Path)), "_test")
	name := fmt.Sprintf("%.60s", strings.Trim(notInFileName.ReplaceAllString(strings.ToLower(base+" "+test.Name), "-"), "-"))
	path := filepath.Join(t.Dir, name+".svg")
	for n := 2; slices.Contains(t.written, path); n++ {
		path = filepath.Join(t.Dir, fmt.Sprintf("%s-%d.svg", name, n))
	}
	var svg bytes.Buffer
	if err := report.WriteSVG(&svg, test); err != nil {
		return err
	}
	if err := os.WriteFile(path, svg.Bytes(), 0o666); err != nil {
		return fmt.Errorf("write the timeline: %w", err)
	}
	t.written, test.TimelineFile = append(t.written, path), path
	return nil
}
