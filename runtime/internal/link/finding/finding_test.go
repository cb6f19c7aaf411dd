//go:build long

package finding

import (
	"reflect"
	"testing"
)

func TestManyNotesOfOneKindHideNoOther(t *testing.T) {
	var found Findings
	for n := range 3 * findingsMax {
		found.Note("a%d: a config has no effect", n)
	}
	found.Note("user %s is not copied", "bob")
	wantEqual(t, "the last lines", found.NoteTexts()[findingsMax-1:], []string{"user bob is not copied", "and 201 more"})
}

func wantEqual[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}
