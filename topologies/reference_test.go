package topologies_test

import (
	"fmt"
	"math"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const regenerate = "SLUICE_ACCEPT=1 go test ./topologies"

func checkPage(t *testing.T, name, body string) {
	t.Helper()
	path, want := "../docs/reference/"+name, "<!-- Generated: "+regenerate+" -->\n"+body
	if os.Getenv("SLUICE_ACCEPT") == "1" {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s is out of date (%v); run %s", path, err, regenerate)
	}
}

// markdown keeps patterns such as <agent>.sinks and *.log literal.
var markdown = strings.NewReplacer(`\`, `\\`, "|", `\|`, "<", `\<`, "*", `\*`, "__", `\_\_`, "$", `\$`)

func code(s string) string { return "`" + strings.ReplaceAll(s, "|", `\|`) + "`" }

func codeList(list []string) string {
	quoted := make([]string, len(list))
	for i, s := range list {
		quoted[i] = code(s)
	}
	return strings.Join(quoted, ", ")
}

func TestErrorCodeReferenceIsCurrent(t *testing.T) {
	var b strings.Builder
	b.WriteString("# Error codes\n\n`sluice validate` and every command that loads a configuration report each problem with a code and its\n" +
		"place in the file. `sluice explain CODE` prints the text below. SL01xx is about files, wiring and topics,\n" +
		"SL03xx about values, SL04xx about a server.properties. A code is never reused.\n")
	for _, c := range topologies.Codes() {
		text, _ := topologies.Explain(c)
		fmt.Fprintf(&b, "\n## %s\n", c)
		for i, paragraph := range strings.Split(text, "\n\n") {
			switch {
			case i == 0:
				paragraph = "**" + markdown.Replace(strings.ReplaceAll(paragraph, "\n", " ")) + "**"
			case !strings.HasPrefix(paragraph, "    "):
				paragraph = markdown.Replace(paragraph)
			}
			fmt.Fprintf(&b, "\n%s\n", paragraph)
		}
	}
	checkPage(t, "error-codes.md", b.String())
}

func TestKindReferenceIsCurrent(t *testing.T) {
	var index, body strings.Builder
	for _, c := range kinds.Categories() {
		var supported, refused []*kinds.Kind
		var links []string
		for _, k := range kinds.All(c) {
			if k.Support == kinds.Missing {
				refused = append(refused, k)
				continue
			}
			supported = append(supported, k)
			links = append(links, fmt.Sprintf("[%s](#%s-%s)", k.Name, c, strings.ToLower(k.Name)))
		}
		fmt.Fprintf(&index, "| [%s](#%s-types) | %s |\n", c, c, strings.Join(links, ", "))
		writeCategory(&body, c, supported, refused)
	}
	checkPage(t, "kinds.md", "# Component types and their properties\n\n"+
		"Every value that `type` can have in a flume.conf or a YAML topology. Type names ignore case; property names do not.\n"+
		"`sluice explain TYPE` prints the same tables. A property works as in Flume 1.11 unless it is marked: *differs* works\n"+
		"with the stated difference, *no effect* is accepted and reported, *refused* is an error.\n\n"+
		"| category | types |\n|---|---|\n"+index.String()+body.String())
}

func writeCategory(b *strings.Builder, c kinds.Category, supported, refused []*kinds.Kind) {
	fmt.Fprintf(b, "\n## %s types\n", c)
	common := commonProperties(supported)
	if len(common) > 0 {
		fmt.Fprintf(b, "\nEvery %s has these properties:\n", c)
		writeProperties(b, common)
	}
	for _, k := range supported {
		fmt.Fprintf(b, "\n### %s %s\n\n%s\n", c, k.Name, markdown.Replace(strings.TrimSpace(k.Meaning+" "+k.Note)))
		if others := slices.DeleteFunc(append([]string{k.Class}, k.Aliases...), func(s string) bool { return s == "" }); len(others) > 0 {
			fmt.Fprintf(b, "\nAlso written as %s.\n", codeList(others))
		}
		writeProperties(b, slices.DeleteFunc(slices.Clone(k.Properties), func(p kinds.Property) bool { return contains(common, p) }))
	}
	if len(refused) > 0 {
		fmt.Fprintf(b, "\n### Other %s types\n\n| type | why, and what to use |\n|---|---|\n", c)
		for _, k := range refused {
			fmt.Fprintf(b, "| %s | %s |\n", code(k.Name), markdown.Replace(k.Note))
		}
	}
}

func contains(list []kinds.Property, p kinds.Property) bool {
	return slices.ContainsFunc(list, func(q kinds.Property) bool { return reflect.DeepEqual(p, q) })
}

func commonProperties(list []*kinds.Kind) []kinds.Property {
	if len(list) < 2 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(list[0].Properties), func(p kinds.Property) bool {
		return slices.ContainsFunc(list, func(k *kinds.Kind) bool { return !contains(k.Properties, p) })
	})
}

func writeProperties(b *strings.Builder, list []kinds.Property) {
	if len(list) == 0 {
		return
	}
	marks := map[kinds.Support]string{kinds.Noted: " *Differs:*", kinds.Ignored: " *No effect:*", kinds.Missing: " *Refused:*"}
	b.WriteString("\n| property | value | default | meaning |\n|---|---|---|---|\n")
	for _, p := range list {
		initial, meaning := "", markdown.Replace(p.Meaning)
		switch {
		case p.Required:
			initial = "required"
		case p.Default != "":
			initial = code(p.Default)
		}
		if p.Flume != nil && p.Flume.Value != "" {
			initial += "; " + code(p.Flume.Value) + " with `--compat flume`"
		}
		if p.Note != "" {
			meaning += marks[p.Support] + " " + markdown.Replace(p.Note)
		}
		fmt.Fprintf(b, "| %s | %s | %s | %s |\n", code(p.Name), valueOf(p), initial, meaning)
	}
}

func valueOf(p kinds.Property) string {
	value := string(p.Type)
	switch {
	case len(p.Values) > 0:
		return codeList(p.Values)
	case p.Type == kinds.Class:
		return fmt.Sprintf("[%s](#%s-types)", p.Category, p.Category)
	case p.Unit != "":
		value = p.Unit
	}
	switch {
	case p.Min == 0 && p.Max == 0, p.Min <= math.MinInt32:
		return value
	case p.Max >= math.MaxInt32:
		return fmt.Sprintf("%s, ≥ %d", value, p.Min)
	}
	return fmt.Sprintf("%s, %d to %d", value, p.Min, p.Max)
}
