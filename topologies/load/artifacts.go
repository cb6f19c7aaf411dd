package load

import (
	"slices"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
)

// explainArtifacts has the faults of a YAML file name what pasting left in it. What would run
// stays the same, and no warning is added.
func explainArtifacts(file flume.File, faults []topologies.Fault) []topologies.Fault {
	text := textfile.Clean(file.Data)
	if len(text) > yamlMax {
		return faults
	}
	artifacts := textfile.YAMLArtifacts(text)
	inFile := func(f topologies.Fault) bool { return f.Pos.File == file.Name }
	stopsAll := func(f topologies.Fault) bool { return inFile(f) && f.Severity == topologies.Error && f.Agent == "" }
	if a, ok := artifacts.Breaking(); ok && slices.ContainsFunc(faults, stopsAll) {
		// The others are about a structure that nobody meant.
		return append(slices.DeleteFunc(faults, inFile), artifactFault("SL0153", topologies.Error, file.Name, a))
	}
	explained := map[int]bool{}
	for i, f := range faults {
		if a, ok := artifacts.At(f.Pos.Line); ok && inFile(f) && f.Severity == topologies.Error {
			faults[i].Hint = a.String()
			explained[a.Line] = true
		}
	}
	for _, a := range artifacts {
		if a.Kind == textfile.TypographicQuote && !explained[a.Line] {
			faults = append(faults, artifactFault("SL0632", topologies.Note, file.Name, a))
		}
	}
	return faults
}

func artifactFault(code string, severity topologies.Severity, file string, a textfile.Artifact) topologies.Fault {
	at := topologies.Pos{File: file, Line: a.Line, Column: a.Column}
	return topologies.Fault{Code: code, Severity: severity, Pos: at, Message: a.Problem, Hint: a.Fix}
}
