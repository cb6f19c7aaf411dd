package explain

import (
	"fmt"
	"io"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/topologies"
)

// explainServerProperties gives a verdict on every line of a Kafka node's file. It shows no values.
func explainServerProperties(w io.Writer, form, path string, system map[string]string) error {
	report, err := validate.ServerProperties(path, system)
	if err != nil {
		return err
	}
	e := explanation{File: path, Counts: map[string]int{}, Properties: []explained{}, Faults: append([]topologies.Fault{}, report.Faults...)}
	var rows [][]string
	for _, l := range report.Lines {
		e.Properties = append(e.Properties, explained{l.Pos, "broker", l.Key, string(l.Verdict), l.Note})
		e.Counts[string(l.Verdict)]++
		place := fmt.Sprint(l.Pos.Line)
		if l.Pos.Line == 0 {
			place = l.Place()
		}
		rows = append(rows, []string{place, l.Key, string(l.Verdict), l.Note})
	}
	if form == "json" {
		return cli.WriteJSON(w, e)
	}
	if err := cli.Table(w, "LINE PROPERTY VERDICT NOTE", rows); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(w)
	for _, f := range e.Faults {
		if f.Pos.Line == 0 || f.Severity != topologies.Note {
			_, _ = fmt.Fprintln(w, f)
		}
	}
	_, _ = fmt.Fprintln(w, terminal.Escape(e.summary()))
	if !topologies.Failed(e.Faults, "") {
		_, _ = fmt.Fprintln(w, "run it: sluice serve --server-properties", terminal.Escape(path))
	}
	return nil
}
