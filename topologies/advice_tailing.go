package topologies

import "github.com/sluicehq/sluice/topologies/kinds"

// multiline warns of a pattern that is not used.
func (v *validator) multiline(c *Component) {
	if c.Kind.Name != "taildir" && c.Kind.Name != "exec" && c.Kind.Name != "spooldir" {
		return
	}
	for _, prefix := range []string{"", "deserializer."} {
		if value, ok := c.Settings.Value(prefix + "multilinePattern"); ok && !c.Settings.Has(prefix+"multiline") && !c.Settings.Has(prefix+kinds.MultilinePreset) {
			v.atValue("SL0560", Warning, value, "%s: %smultilinePattern has no effect", title(kinds.Source, c.Name), prefix).
				Hint = "add " + prefix + "multiline = true"
		}
	}
}

var tailingExplanations = map[string]string{
	"SL0560": `
A multiline pattern is set, but lines are not joined.

The multiline properties count only with multiline = true. Write multiline = false
to keep the pattern without using it.`,
}
