package deploy

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/load"
)

// The codes of the notes on how a property differs from Flume's.
const (
	noEffect    = "SL0320"
	unlikeFlume = "SL0322"
)

// newWarnings keeps each note on a difference from Flume once, and only for a line of def that
// previous does not have. Who writes YAML is told only of properties without effect.
func newWarnings(faults []topologies.Fault, def, previous Definition) []topologies.Fault {
	known := map[string]bool{}
	for _, f := range previous.Files {
		for _, line := range lines(f.Text) {
			known[line] = true
		}
	}
	files := map[string][]string{}
	for _, f := range def.Files {
		files[f.Name] = lines(f.Text)
	}
	told := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(faults), func(f topologies.Fault) bool { // an error may hold faults too
		if f.Severity != topologies.Note || f.Code != noEffect && f.Code != unlikeFlume {
			return false
		}
		if text, n := files[f.Pos.File], f.Pos.Line; n > 0 && n <= len(text) && known[text[n-1]] {
			return true
		}
		_, property, _ := strings.Cut(f.Message, ": ") // after the component's name
		again := told[property+f.Hint]
		told[property+f.Hint] = true
		return again || f.Code == unlikeFlume && load.IsYAML(f.Pos.File)
	})
}

// lines splits text at LF, CR and CRLF, and drops the blanks, which do not make a line new.
func lines(text string) []string {
	return strings.Split(strings.NewReplacer("\r\n", "\n", "\r", "\n", " ", "", "\t", "").Replace(text), "\n")
}

// classReplaced is the code of the note that a mapping file replaces a class.
const classReplaced = "SL0520"

// logReplaced logs those notes, unlike others: what runs is not what the configuration says.
func (d *Deployments) logReplaced(name string, faults []topologies.Fault) {
	for _, f := range faults {
		if f.Code == classReplaced && len(f.Related) > 0 {
			d.log.Info(f.Message, "topology", name, "agent", f.Agent, "mapping", f.Related[0].Pos.String())
		}
	}
}
