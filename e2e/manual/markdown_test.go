package manual

import (
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// repository is the root of the source tree.
var repository = os.DirFS(harness.Root)

// docPage is a Markdown file, split into prose and fenced blocks.
type docPage struct {
	path string // from the root of the repository
	// prose has one entry for each line of the file; those of blocks are empty.
	prose  []string
	blocks []docBlock
}

// docBlock is a fenced block.
type docBlock struct {
	line     int // of the opening fence
	language string
	lines    []string
	comment  string // the HTML comment on the line before it, without its brackets
}

func (b docBlock) text() string { return strings.Join(b.lines, "\n") }
func (b docBlock) notRun() bool { return strings.HasPrefix(b.comment, "not run: ") }

func (p docPage) errorf(line int, format string, args ...any) error {
	return fmt.Errorf("%s:%d: %s", p.path, line, fmt.Sprintf(format, args...))
}

var (
	mdFence   = regexp.MustCompile("^( *)(```+|~~~+) *([^`]*)$")
	mdComment = regexp.MustCompile(`^\s*<!-- (.*) -->\s*$`)
	mdCode    = regexp.MustCompile("`([^`]+)`")
)

func parsePage(path, text string) (docPage, error) {
	lines := strings.Split(text, "\n")
	page := docPage{path: path, prose: make([]string, len(lines))}
	for i := 0; i < len(lines); i++ {
		fence := mdFence.FindStringSubmatch(lines[i])
		if fence == nil {
			page.prose[i] = lines[i]
			continue
		}
		b := docBlock{line: i + 1, language: fence[3]}
		if comment := mdComment.FindStringSubmatch(lines[max(i-1, 0)]); comment != nil {
			b.comment = comment[1]
		}
		for i++; i < len(lines) && strings.TrimSpace(lines[i]) != fence[2]; i++ {
			b.lines = append(b.lines, strings.TrimPrefix(lines[i], fence[1]))
		}
		if i == len(lines) {
			return page, page.errorf(b.line, "the block is never closed")
		}
		page.blocks = append(page.blocks, b)
	}
	return page, nil
}

// filesOf lists files and directories, without those of version control and package managers.
func filesOf(t *testing.T, root fs.FS) []string {
	t.Helper()
	var paths []string
	err := fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules" || path == ".run" || path == "data") {
			return fs.SkipDir
		}
		paths = append(paths, path)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// pagesOf parses every Markdown file whose path is wanted.
func pagesOf(t *testing.T, root fs.FS, wanted func(path string) bool) []docPage {
	t.Helper()
	var pages []docPage
	for _, path := range filesOf(t, root) {
		if !strings.HasSuffix(path, ".md") || !wanted(path) {
			continue
		}
		text, err := fs.ReadFile(root, path)
		if err != nil {
			t.Fatal(err)
		}
		page, err := parsePage(path, string(text))
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, page)
	}
	if len(pages) == 0 {
		t.Fatal("no Markdown file was found")
	}
	return pages
}

func inManual(path string) bool { return path == "README.md" || strings.HasPrefix(path, "docs/") }

func reportAll(t *testing.T, errs []error) {
	t.Helper()
	for _, err := range errs {
		t.Error(err)
	}
}

// wantErrors fails unless the errors begin with the given texts, in order.
func wantErrors(t *testing.T, errs []error, want ...string) {
	t.Helper()
	if len(errs) != len(want) {
		t.Fatalf("got errors %q, want %q", errs, want)
	}
	for i, err := range errs {
		if !strings.HasPrefix(err.Error(), want[i]) {
			t.Errorf("got error %q, want %q", err, want[i])
		}
	}
}
