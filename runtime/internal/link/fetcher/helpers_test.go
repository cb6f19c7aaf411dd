package fetcher

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
)

var input = partition.ID{Topic: "orders"}

var journal = partition.ID{Topic: "sluice.state.a.c"}

// second is a time of the tests' clock.
func second(n int64) time.Time { return time.Unix(1_000_000+n, 0) }

// wantError requires an error with text, or none if text is "".
func wantError(t *testing.T, what string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want %q", what, err, text)
	}
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}
