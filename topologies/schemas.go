package topologies

import (
	"slices"

	"github.com/sluicehq/sluice/topologies/kinds"
)

// Schema is a version that a subject of the schema registry is to have.
type Schema struct {
	Subject string
	Pos     Pos
	// Type is avro, protobuf or json. Compatibility is a level; left out, the subject's stays.
	Type, Compatibility Value
	Text                Value
	References          map[string]Value // subjects, by the name that Text uses
}

// SchemaCategory is what plans call schemas.
const SchemaCategory kinds.Category = "schema"

// Schema finds the schema of a subject.
func (t *Topology) Schema(subject string) (*Schema, bool) {
	if i := slices.IndexFunc(t.Schemas, func(s Schema) bool { return s.Subject == subject }); i >= 0 {
		return &t.Schemas[i], true
	}
	return nil, false
}

// schemas compares the texts. A node corrects that by what its registry has.
func (p *Plan) schemas(old, new *Topology) {
	for _, s := range new.Schemas {
		c := Change{Category: SchemaCategory, Name: s.Subject, Action: Adjust}
		if was, ok := old.Schema(s.Subject); !ok {
			c.Action = Start
		} else if was.Text.Text == s.Text.Text && was.Compatibility.Text == s.Compatibility.Text {
			c.Action = Keep
		}
		p.Changes = append(p.Changes, c)
	}
	for _, s := range old.Schemas {
		if _, stays := new.Schema(s.Subject); !stays {
			p.Changes = append(p.Changes, Change{Category: SchemaCategory, Name: s.Subject, Action: Keep, Why: "no longer declared; its versions are kept"})
		}
	}
}
