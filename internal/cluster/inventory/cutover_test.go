package inventory

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestEveryKindMovesAtACutOverOrIsNamedByThePlan(t *testing.T) {
	const page = "docs/reference/cut-over.md"
	text, err := os.ReadFile("../../../" + page)
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(text), "## Settings and other state\n")
	section, _, _ = strings.Cut(section, "\n#")
	var decided []string // the second column of the rows that fill all four
	for _, row := range regexp.MustCompile(`(?m)^\| .+ \| (.+) \| .+ \| .+ \|$`).FindAllStringSubmatch(section, -1) {
		decided = append(decided, strings.Split(strings.ReplaceAll(row[1], "`", ""), ", ")...)
	}
	for _, kind := range kinds {
		covers := func(pattern string) bool {
			matched, _ := path.Match(pattern, kind.Name)
			return matched
		}
		if !slices.ContainsFunc(decided, covers) {
			t.Errorf("kind %q: have a link copy it or its plan name it, and add it to the table in %s", kind.Name, page)
		}
	}
}
