package kafkatools

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/clientprops"
)

// properties configure a formatter or a line reader. They record which names were
// looked up, so that the others can be reported.
type properties struct {
	values map[string]string
	known  []string
	notes  io.Writer
}

// readProperties reads file, if there is one, and then name=value pairs. The last value wins.
func readProperties(file string, pairs []string, notes io.Writer) (*properties, error) {
	p := &properties{values: map[string]string{}, notes: notes}
	if file != "" {
		settings, err := clientprops.ReadFile(file, "")
		if err != nil {
			return nil, &cli.ExitError{Code: cli.ExitConfig, Err: err}
		}
		for _, s := range settings {
			p.values[s.Name] = s.Value
		}
	}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, &cli.UsageError{Err: fmt.Errorf("--property %s: want name=value", pair)}
		}
		p.values[name] = value
	}
	return p, nil
}

func (p *properties) lookup(name string) (value string, given bool) {
	p.known = append(p.known, name)
	value, given = p.values[name]
	return value, given
}

func (p *properties) text(name, otherwise string) string {
	if value, given := p.lookup(name); given {
		return value
	}
	return otherwise
}

// separator lets people write \t and \n in a shell.
func (p *properties) separator(name, otherwise string) string {
	return strings.NewReplacer(`\t`, "\t", `\n`, "\n").Replace(p.text(name, otherwise))
}

func (p *properties) boolean(name string, otherwise bool) bool {
	value := strings.ToLower(strings.TrimSpace(p.text(name, fmt.Sprint(otherwise))))
	if value != "true" && value != "false" {
		warn(p.notes, "%s=%q counts as false, as in Kafka; write true or false", name, value)
	}
	return value == "true"
}

// unread describes each property that nothing has looked up.
func (p *properties) unread() (problems []string) {
	dashed := strings.NewReplacer(".", "-").Replace
	var known []string
	for _, name := range p.known {
		known = append(known, dashed(name))
	}
	for _, name := range slices.Sorted(maps.Keys(p.values)) {
		if slices.Contains(p.known, name) {
			continue
		}
		problem := fmt.Sprintf("no such property as %q", name)
		// With dots, Nearest would take any name that has the same last part.
		if near, ok := topologies.Nearest(dashed(name), known); ok {
			problem += fmt.Sprintf(" (did you mean %q?)", p.known[slices.Index(known, near)])
		}
		problems = append(problems, problem)
	}
	return problems
}

func warn(notes io.Writer, format string, args ...any) {
	_, _ = fmt.Fprintf(notes, "warning: "+format+"\n", args...)
}
