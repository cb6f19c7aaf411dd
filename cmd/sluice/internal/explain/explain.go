// Package explain describes configuration files, error codes and kinds of components.
package explain

import (
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/cmd/sluice/internal/validate"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/deploy"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/javaclass"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Run explains subject: an error code, a kind of component, or a file.
func Run(cmd *cobra.Command, form, subject string, properties []string) error {
	if looksLikeCode.MatchString(subject) {
		return explainCode(cmd.OutOrStdout(), form, subject)
	}
	if _, err := os.Stat(subject); os.IsNotExist(err) {
		if ks := kindsNamed(subject); len(ks) > 0 {
			return explainKinds(cmd.OutOrStdout(), form, ks)
		}
	}
	sys, err := cli.ParseProperties(properties)
	if err != nil {
		return err
	}
	if config.IsServerProperties(subject) {
		return explainServerProperties(cmd.OutOrStdout(), form, subject, sys)
	}
	d, err := deploy.ReadDefinition(deploy.Definition{Lenient: true, Properties: sys}, subject)
	if err != nil {
		return &cli.ExitError{Code: cli.ExitConfig, Err: err}
	}
	return explainFile(cmd.OutOrStdout(), form, d, cli.Java(cmd, sys))
}

var looksLikeCode = regexp.MustCompile(`^(?i:SL)\d+$`)

func explainCode(w io.Writer, form, code string) error {
	text, ok := topologies.Explain(code)
	if !ok {
		return fmt.Errorf("unknown error code %s; known codes: %s", code, strings.Join(topologies.Codes(), " "))
	}
	return cli.Report(w, form, map[string]string{"code": strings.ToUpper(code), "text": text}, "%s: %s\n", strings.ToUpper(code), text)
}

// The verdicts on a property.
const (
	asIs     = "works as is"
	withNote = "works with a note"
	ignored  = "ignored"
	missing  = "not supported"
	unknown  = "unknown"
)

// explained is what becomes of one property.
type explained struct {
	Pos       topologies.Pos `json:"pos"`
	Component string         `json:"part"` // "a1.sources.r1"
	Name      string         `json:"name"`
	Verdict   string         `json:"verdict"`
	Note      string         `json:"note,omitempty"`
}

// explanation is what becomes of a file.
type explanation struct {
	File       string             `json:"file"`
	Counts     map[string]int     `json:"counts"`
	Properties []explained        `json:"properties"`
	Faults     []topologies.Fault `json:"faults"`
}

// summary counts the properties by their verdicts.
func (e explanation) summary() string {
	var counts []string
	for _, v := range []string{asIs, withNote, ignored, missing, unknown} {
		if n := e.Counts[v]; n > 0 || v == asIs {
			counts = append(counts, fmt.Sprintf("%s %d", v, n))
		}
	}
	return fmt.Sprintf("%s: properties: %s", e.File, strings.Join(counts, " / "))
}

func explainFile(w io.Writer, form string, d deploy.Definition, java javaclass.Settings) error {
	t, faults := validate.Loader(false, java)(d)
	e := explanation{File: d.Files[0].Name, Counts: map[string]int{}, Properties: []explained{}, Faults: faults}
	if t != nil {
		for i := range t.Agents {
			e.Properties = append(e.Properties, explainAgent(&t.Agents[i])...)
		}
	}
	slices.SortStableFunc(e.Properties, func(a, b explained) int { return a.Pos.Line - b.Pos.Line })
	for _, p := range e.Properties {
		e.Counts[p.Verdict]++
	}
	if form == "json" {
		return cli.WriteJSON(w, e)
	}
	if t != nil && len(t.Agents) > 0 {
		if err := topologies.Draw(w, t, "ascii"); err != nil {
			return err
		}
		_, _ = fmt.Fprintln(w)
	}
	var rows [][]string
	for _, p := range e.Properties {
		if p.Verdict != asIs {
			rows = append(rows, []string{p.Pos.String(), p.Component + "." + p.Name, p.Verdict, p.Note})
		}
	}
	if len(rows) > 0 {
		if err := cli.Table(w, "LOCATION PROPERTY VERDICT NOTE", rows); err != nil {
			return err
		}
		_, _ = fmt.Fprintln(w)
	}
	if len(faults) > 0 {
		if err := topologies.RenderFaults(w, faults, d.Source); err != nil {
			return err
		}
		_, _ = fmt.Fprintln(w)
	}
	_, _ = fmt.Fprintln(w, e.summary())
	if t != nil && len(t.Agents) > 0 && !topologies.Failed(faults, t.Agents[0].Name) {
		_, _ = fmt.Fprintf(w, "run it: sluice agent -n %s -f %s\n", t.Agents[0].Name, e.File)
	}
	return nil
}

func explainAgent(a *topologies.Agent) []explained {
	var out []explained
	for _, g := range []struct {
		word       string
		components []topologies.Component
	}{{"sources", a.Sources}, {"channels", a.Channels}, {"sinks", a.Sinks}} {
		for _, c := range g.components {
			out = append(out, explainComponent(a.Name+"."+g.word+"."+c.Name, c)...)
		}
	}
	return out
}

func explainComponent(at string, c topologies.Component) []explained {
	values := map[string]topologies.Value{}
	for _, name := range c.Settings.Keys("") {
		values[name], _ = c.Settings.Value(name)
	}
	out := explainValues(at, c.Kind, values)
	if c.Kind.Support != kinds.Works {
		out = append(out, explained{c.Pos, at, "type", verdictOf(c.Kind.Support), c.Kind.Note})
	}
	return out
}

// explainValues validates the properties of a component or of a part of one by
// the table of its kind, and those of parts by theirs.
func explainValues(at string, k *kinds.Kind, values map[string]topologies.Value) []explained {
	var out []explained
	parts := topologies.Parts(k, values)
	for name, v := range values {
		if owner := slices.IndexFunc(parts, func(p topologies.Part) bool { return name != p.Name && strings.HasPrefix(name, p.Prefix) }); owner >= 0 {
			continue
		}
		e := explained{Pos: v.Key, Component: at, Name: name, Verdict: unknown}
		if p, ok := k.Property(name); ok {
			e.Verdict, e.Note = verdictOf(p.Support), p.Note
		} else if name == "type" || name == "channel" || name == "channels" {
			e.Verdict = asIs
		}
		if chosen := slices.IndexFunc(parts, func(p topologies.Part) bool { return p.Name == name }); chosen >= 0 {
			e.Verdict, e.Note = missing, "no such kind"
			if part := parts[chosen].Kind; part != nil {
				e.Verdict, e.Note = verdictOf(part.Support), part.Note
			}
		}
		out = append(out, e)
	}
	for _, p := range parts {
		if p.Kind != nil {
			own := maps.Clone(p.Values)
			delete(own, strings.TrimPrefix(p.Name, p.Prefix))
			out = append(out, explainValues(at+"."+strings.TrimSuffix(p.Prefix, "."), p.Kind, own)...)
		}
	}
	return out
}

func verdictOf(s kinds.Support) string {
	switch s {
	case kinds.Noted:
		return withNote
	case kinds.Ignored:
		return ignored
	case kinds.Missing:
		return missing
	}
	return asIs
}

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
