package manual

import (
	"bytes"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

const readmeMaxBytes = 9000

var (
	mdLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	mdHeading = regexp.MustCompile(`^#+ +(.*)`)
	mdAnchor  = regexp.MustCompile(`^<a id="([^"]+)"></a>$`)
	notInSlug = regexp.MustCompile(`[^\pL\pN _-]`)
)

// anchors are the fragments that GitHub gives the page's headings, and those that the page
// declares because released error messages link to them.
func (p docPage) anchors() []string {
	var all []string
	seen := map[string]int{}
	for _, line := range p.prose {
		if declared := mdAnchor.FindStringSubmatch(line); declared != nil {
			all = append(all, declared[1])
		}
		heading := mdHeading.FindStringSubmatch(line)
		if heading == nil {
			continue
		}
		text := strings.ToLower(mdLink.ReplaceAllString(heading[1], ""))
		slug := strings.ReplaceAll(notInSlug.ReplaceAllString(text, ""), " ", "-")
		if seen[slug]++; seen[slug] > 1 {
			slug = fmt.Sprintf("%s-%d", slug, seen[slug]-1)
		}
		all = append(all, slug)
	}
	return all
}

func brokenLinks(pages []docPage, files []string) (errs []error) {
	anchors := map[string][]string{}
	for _, p := range pages {
		anchors[p.path] = p.anchors()
	}
	for _, p := range pages {
		for i, line := range p.prose {
			for _, link := range mdLink.FindAllStringSubmatch(mdCode.ReplaceAllString(line, ""), -1) {
				if strings.Contains(link[1], "://") {
					continue
				}
				file, anchor, _ := strings.Cut(link[1], "#")
				target := p.path
				if file != "" {
					target = path.Join(path.Dir(p.path), file)
				}
				switch {
				case !slices.Contains(files, target):
					errs = append(errs, p.errorf(i+1, "link to %s, which does not exist", target))
				case anchor != "" && !slices.Contains(anchors[target], anchor):
					errs = append(errs, p.errorf(i+1, "link to #%s, which is no heading of %s", anchor, target))
				}
			}
		}
	}
	return errs
}

var (
	// A path starts at a top-level folder, or names a Go file; the latter may be relative to any folder.
	repositoryPath = regexp.MustCompile(`^((\.ci|actors|cmd|docs|e2e|packaging|persistence|runtime|topologies)/[\w./*{},-]*|[a-z*{][\w./*{},-]*\.go)$`)
	goSelector     = regexp.MustCompile(`(\.[A-Z][a-z]\w*)+$|\.[A-Z]+$|/\.\.\.$|/$`)
	placeholder    = regexp.MustCompile(`\b(KIND|NAME|PACKAGE)\b`)
	braces         = regexp.MustCompile(`^(.*?)\{([^{}]*)\}(.*)$`)
)

// expandBraces turns a/{b,c} into a/b and a/c.
func expandBraces(pattern string) []string {
	parts := braces.FindStringSubmatch(pattern)
	if parts == nil {
		return []string{pattern}
	}
	var all []string
	for choice := range strings.SplitSeq(parts[2], ",") {
		all = append(all, expandBraces(parts[1]+choice+parts[3])...)
	}
	return all
}

// endsWith reports whether the last elements of file match the glob pattern.
func endsWith(file, pattern string) bool {
	elements := strings.Split(file, "/")
	tail := elements[max(0, len(elements)-1-strings.Count(pattern, "/")):]
	ok, _ := path.Match(pattern, strings.Join(tail, "/"))
	return ok
}

func missingPaths(pages []docPage, files []string) (errs []error) {
	for _, p := range pages {
		for i, line := range p.prose {
			for _, span := range mdCode.FindAllStringSubmatch(line, -1) {
				for word := range strings.FieldsSeq(span[1]) {
					word = strings.TrimPrefix(word, "./")
					if !repositoryPath.MatchString(word) {
						continue
					}
					for _, name := range expandBraces(goSelector.ReplaceAllString(word, "")) {
						pattern := placeholder.ReplaceAllString(name, "*")
						if !slices.ContainsFunc(files, func(file string) bool { return endsWith(file, pattern) }) {
							errs = append(errs, p.errorf(i+1, "%s is not in the repository", name))
						}
					}
				}
			}
		}
	}
	return errs
}

func outsideTestdata(path string) bool { return !strings.Contains(path, "testdata/") }

func TestDocsLinksAndPathsExist(t *testing.T) {
	pages, files := pagesOf(t, repository, outsideTestdata), filesOf(t, repository)
	reportAll(t, brokenLinks(pages, files))
	reportAll(t, missingPaths(pages, files))
}

func TestDocsCheckFindsBrokenLinksAndPaths(t *testing.T) {
	root := fstest.MapFS{
		"actors/sink/actor.go": {},
		"docs/b.md":            {Data: []byte("# When `X` dies, or not\n<a id=\"old\"></a>\n")},
		"docs/a.md": {Data: []byte("[ok](b.md#when-x-dies-or-not) [ok](b.md#old) `sink/actor.go` `actors/KIND` `actors/sink.Ref`\n" +
			"[no](c.md)\n[no](b.md#other)\n`actors/{sink,source}`\n`gone.go`\n")},
	}
	pages, files := pagesOf(t, root, inManual), filesOf(t, root)
	wantErrors(t, brokenLinks(pages, files), "docs/a.md:2: link to docs/c.md", "docs/a.md:3: link to #other")
	wantErrors(t, missingPaths(pages, files), "docs/a.md:4: actors/source is not", "docs/a.md:5: gone.go is not")
}

var (
	pageInText = regexp.MustCompile(`\b(docs/[\w/-]+\.md)(?:#([\w-]+))?`)
	// shippedText matches the files whose text can reach a user.
	shippedText = regexp.MustCompile(`\.(go|js|html|yaml|tpl|txt|conf|service)$`)
)

func TestDocsThatMessagesNameExist(t *testing.T) {
	anchors := map[string][]string{}
	for _, p := range pagesOf(t, repository, inManual) {
		anchors[p.path] = append(p.anchors(), "")
	}
	for _, file := range filesOf(t, repository) {
		if !shippedText.MatchString(file) || !outsideTestdata(file) || strings.HasPrefix(file, "e2e/") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(repository, file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(text, []byte("docs/")) { // far quicker than the pattern
			continue
		}
		for _, named := range pageInText.FindAllStringSubmatch(string(text), -1) {
			if !slices.Contains(anchors[named[1]], named[2]) {
				t.Errorf("%s names %s, which is no page or heading of the manual", file, named[0])
			}
		}
	}
}

const indexPage = "docs/README.md"

// unindexed reports the pages of the manual that its index does not link.
func unindexed(pages []docPage) (errs []error) {
	linked := map[string]bool{indexPage: true, "README.md": true}
	for _, p := range pages {
		if p.path != indexPage {
			continue
		}
		for _, link := range mdLink.FindAllStringSubmatch(strings.Join(p.prose, "\n"), -1) {
			file, _, _ := strings.Cut(link[1], "#")
			linked[path.Join(path.Dir(indexPage), file)] = true
		}
	}
	for _, p := range pages {
		if !linked[p.path] {
			errs = append(errs, p.errorf(1, "%s does not link this page", indexPage))
		}
	}
	return errs
}

func TestDocsReadmeIsShortAndTheIndexListsEveryPage(t *testing.T) {
	text, err := fs.ReadFile(repository, "README.md")
	if err != nil {
		t.Fatal(err)
	}
	if len(text) > readmeMaxBytes {
		t.Errorf("README.md has %d bytes, want at most %d: move reference to a page in docs/", len(text), readmeMaxBytes)
	}
	reportAll(t, unindexed(pagesOf(t, repository, inManual)))
}

func TestDocsCheckFindsPagesThatTheIndexLacks(t *testing.T) {
	root := fstest.MapFS{
		indexPage:         {Data: []byte("[a](start/a.md#top)\n")},
		"docs/start/a.md": {Data: []byte("[b](b.md)\n")},
		"docs/start/b.md": {},
	}
	wantErrors(t, unindexed(pagesOf(t, root, inManual)), "docs/start/b.md:1: docs/README.md does not link")
}
