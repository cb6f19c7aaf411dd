package load

import (
	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies"
)

// warnInvisible warns of the invisible characters in n, which is the value of key.
func (r *yamlReader) warnInvisible(n *yaml.Node, key string) {
	if at, name := textfile.Invisible(n.Value); at >= 0 && !r.escaped(n) {
		f := r.fault("SL0570", n, "%q has the invisible character %s", key, name)
		f.Severity, f.Hint = topologies.Warning, `retype the line; if the character is meant, write it as a \u escape between double quotes`
	}
	for i, child := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 {
			key = child.Value
		}
		r.warnInvisible(child, key)
	}
}

// escaped says whether the invisible characters of a scalar are written as escapes.
func (r *yamlReader) escaped(n *yaml.Node) bool {
	if n.Style&yaml.DoubleQuotedStyle == 0 || n.Line > len(r.lines) {
		return false
	}
	at, _ := textfile.Invisible(r.lines[n.Line-1])
	return at < 0
}
