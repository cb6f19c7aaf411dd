package main

import (
	"go/ast"
	"go/token"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/release"
)

// releasedCommits returns the first seven digits of each release, oldest first.
func releasedCommits(t *testing.T) (commits []string) {
	text, err := os.ReadFile("../../.ci/released")
	if err != nil {
		t.Fatal(err)
	}
	for commit := range strings.FieldsSeq(string(text)) {
		commits = append(commits, commit[:7])
	}
	return commits
}

// namesARelease matches a release's commit, and the words that stand for one.
func namesARelease(commits []string) *regexp.Regexp {
	return regexp.MustCompile(strings.Join(commits, "|") +
		`|(?i:\b(earlier|older|old|former|first|last|previous) (releases?|sluice)\b|\b(earlier|older|old) versions\b|\bolder (nodes|hosts|peers|standbys)\b)`)
}

func mayNameARelease(file string) bool {
	dir := path.Dir(file)
	isTest := strings.HasSuffix(file, "_test.go") || strings.HasPrefix(file, "e2e/") || forTests(dir)
	return isTest || path.Base(file) == "upgrade.go" || path.Base(dir) == "migrate" || dir == "internal/release"
}

// Rules for old data that lie all over the source can never be reviewed together, or removed.
func TestOnlyMigrationsNameARelease(t *testing.T) {
	pattern := namesARelease(releasedCommits(t))
	sources(t, func(name string, file *ast.File, at func(ast.Node) token.Position) {
		if mayNameARelease(name) {
			return
		}
		check := func(n ast.Node, text string) {
			if found := pattern.FindString(strings.Join(strings.Fields(text), " ")); found != "" {
				t.Errorf("%s: says %q; read old data in a step of migrate, or in the package's upgrade.go", at(n), found)
			}
		}
		for _, comment := range file.Comments {
			check(comment, comment.Text())
		}
		ast.Inspect(file, func(n ast.Node) bool {
			if literal, ok := n.(*ast.BasicLit); ok {
				check(literal, literal.Value)
			}
			return true
		})
	})
}

func TestReleasesAreRecognizedByCommitAndByWord(t *testing.T) {
	pattern := namesARelease(releasedCommits(t))
	for text, want := range map[string]bool{
		"as b175a93c wrote it": true, "Earlier releases kept no sum": true, "older nodes skip it": true,
		"release the lock first": false, "an earlier incarnation": false,
	} {
		if got := pattern.MatchString(text); got != want {
			t.Errorf("%q names a release: %t, want %t", text, got, want)
		}
	}
}

// A release that keeps its number would be taken for its predecessor in a rolling upgrade.
func TestTheReleaseNumberFollowsTheListOfReleases(t *testing.T) {
	if released := release.Number(len(releasedCommits(t))); release.Previous != released || release.Current != released+1 {
		t.Errorf(".ci/released has %d releases, and internal/release says %d and %d", released, release.Previous, release.Current)
	}
}
