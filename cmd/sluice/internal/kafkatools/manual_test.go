//go:build long

package kafkatools

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTheManualListsTheBuiltInTools(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/reference/kafka-tools.md")
	if err != nil {
		t.Fatal(err)
	}
	table, _, _ := strings.Cut(string(page), "\n## ")
	var got []string
	for _, row := range regexp.MustCompile("(?m)^\\| `([a-z-]+)`").FindAllStringSubmatch(table, -1) {
		got = append(got, row[1])
	}
	slices.Sort(got)
	if want := slices.Sorted(slices.Values(Names)); !slices.Equal(got, want) {
		t.Errorf("kafka-tools.md lists the tools %q, want %q", got, want)
	}
}
