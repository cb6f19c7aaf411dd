// Package filetest helps to test the sources that list their files.
package filetest

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/source/api"
)

// Await waits until ok accepts the files that src lists. want describes them for the failure.
func Await(t testing.TB, src api.Source, want any, ok func(api.FileList) bool) {
	t.Helper()
	poll, timeout := time.Tick(10*time.Millisecond), time.After(time.Minute)
	for {
		list := src.(api.FileLister).Files(api.MaxFiles)
		if ok(list) {
			return
		}
		select {
		case <-poll:
		case <-timeout:
			t.Fatalf("the source lists %+v, want %v", list, want)
		}
	}
}
