package load

import (
	"fmt"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/topologies"
)

// schemas reads the schemas of a file, by subject.
func (r *yamlReader) schemas(n *yaml.Node) {
	r.fields(n, 2, "schemas", func(key, value *yaml.Node) {
		if first, there := r.t.Schema(key.Value); there {
			r.fault("SL0155", key, "schema %q is defined in another file too", key.Value).
				Related = []topologies.Related{{Pos: first.Pos, Text: "first here"}}
			return
		}
		s, who := topologies.Schema{Subject: key.Value, Pos: r.pos(key), References: map[string]topologies.Value{}}, fmt.Sprintf("schema %q", key.Value)
		texts := map[string]*topologies.Value{"type": &s.Type, "compatibility": &s.Compatibility, "schema": &s.Text}
		r.fields(value, 3, who, func(key, value *yaml.Node) {
			switch text := texts[key.Value]; {
			case key.Value == "schema" && value.Kind != yaml.ScalarNode:
				r.fault("SL0150", value, "the text of %s must be a string", who).Hint = "write schema: | and indent the text below it"
			case text != nil:
				*text = r.word(*text, key, value)
			case key.Value == "references":
				r.fields(value, 4, "references", func(name, subject *yaml.Node) { s.References[name.Value] = r.word(topologies.Value{}, name, subject) })
			default:
				r.unknown(key, who, "type", "compatibility", "schema", "references")
			}
		})
		r.t.Schemas = append(r.t.Schemas, s)
	})
}

func subjectsSchema() object {
	text := func(description string) object { return object{"type": "string", "description": description} }
	return object{"type": "object", "description": "Schemas to register, by subject.", "additionalProperties": object{
		"type": "object", "additionalProperties": false, "required": []string{"schema"},
		"properties": object{
			"type":          text("avro, the default, protobuf or json."),
			"compatibility": text("The subject's compatibility level, such as BACKWARD or FULL_TRANSITIVE."),
			"schema":        text("The text of the schema."),
			"references":    object{"type": "object", "additionalProperties": text("The subject that has this import, type or $ref.")},
		},
	}}
}
