//go:build long

package kafkatools

import (
	"os"
	"regexp"
	"slices"
	"testing"
)

func TestTheManualListsTheBuiltInTools(t *testing.T) {
	page, err := os.ReadFile("../../../../docs/start/from-kafka.md")
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, row := range regexp.MustCompile("(?m)^\\| `sluice (kafka-[a-z-]+)`").FindAllStringSubmatch(string(page), -1) {
		got = append(got, row[1])
	}
	slices.Sort(got)
	if want := slices.Sorted(slices.Values(Names)); !slices.Equal(got, want) {
		t.Errorf("from-kafka.md lists the tools %q, want %q", got, want)
	}
}
