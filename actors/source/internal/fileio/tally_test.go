package fileio

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
)

func TestATallyCountsAllFilesAndKeepsTheMostUnread(t *testing.T) {
	tally := Tally{Limit: 3}
	for i := range 100 {
		tally.Add(api.FileProgress{UnreadBytes: int64(i * 37 % 100)})
	}
	list := tally.List()
	got := fmt.Sprint(list.Count, list.UnreadBytes)
	for _, f := range list.Files {
		got += fmt.Sprint(" ", f.UnreadBytes)
	}
	if want := "100 4950 99 98 97"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
