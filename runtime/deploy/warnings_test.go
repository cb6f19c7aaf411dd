package deploy

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/topologies"
)

func TestNotesOnFlumeAreForNewLinesOfAFlumeConfAndComeOnce(t *testing.T) {
	for file, want := range map[string][]int{"a.conf": {2}, "a.yaml": nil} {
		var faults []topologies.Fault
		for i, message := range []string{"sink a: x differs", "sink a: y differs", "sink b: y differs"} {
			faults = append(faults, topologies.Fault{Code: unlikeFlume, Severity: topologies.Note, Message: message, Pos: topologies.Pos{File: file, Line: i + 1}})
		}
		var got []int
		for _, f := range newWarnings(faults, Definition{Files: []File{{file, "a.x = 1\na.y = 1\nb.y = 1"}}}, Definition{Files: []File{{file, "#\r\na.x=1\r\n"}}}) {
			got = append(got, f.Pos.Line)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got notes at lines %v, want %v", file, got, want)
		}
	}
}

func TestDroppedNotesLeaveNoBlanksInARefusal(t *testing.T) {
	note := topologies.Fault{Severity: topologies.Note, Code: noEffect}
	faults := []topologies.Fault{note, note}
	if kept := newWarnings(faults, Definition{}, Definition{}); len(kept) != 1 || faults[1].Code != noEffect {
		t.Errorf("kept %v and left %v, want one note and both", kept, faults)
	}
}
