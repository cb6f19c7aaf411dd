package formats

import (
	"cmp"
	"fmt"
	"regexp"

	"github.com/sluicehq/sluice/internal/schema"
)

// collect notes the types that the imports define. Of two with one name the first counts, as in Java.
func (s *avroSchema) collect(imports []schema.Import) error {
	s.imported = map[string]avroDefinition{}
	for _, i := range imports {
		v, err := parseSchemaJSON(i.Text, false)
		shadowed, failure := s.define(v)
		if err = cmp.Or(err, failure); err != nil {
			return fmt.Errorf("reference %q: %w", i.Name, err)
		}
		if shadowed {
			s.shadowed = append(s.shadowed, i)
		}
	}
	return nil
}

// define adds the types of a document, and reports whether one was there with another definition.
func (s *avroSchema) define(document any) (shadowed bool, _ error) {
	p := avroPrinter{collect: true}
	p.print(document, "")
	for name, d := range p.defined {
		if first, ok := s.imported[name]; !ok {
			s.imported[name] = d
		} else if !shadowed {
			shadowed = first.shape() != d.shape()
		}
	}
	return shadowed, p.err
}

// shape is what a definition itself says about its records, without the named types within it.
func (d avroDefinition) shape() string {
	p := avroPrinter{collect: true, forCodec: true, shallow: true}
	return printJSON(p.definition(d, "").(object).without("doc", "aliases"))
}

func (s *avroSchema) Shadowed() []schema.Import { return s.shadowed }

func (s *avroSchema) Covers(other schema.Schema) bool {
	return s.print(&avroPrinter{resolve: true, forCodec: true}) == other.(*avroSchema).print(&avroPrinter{resolve: true, forCodec: true})
}

var javaName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)

// checkJavaName takes the letters of any script, which the specification does not.
func checkJavaName(name string) error {
	if !javaName.MatchString(name) {
		return fmt.Errorf("invalid name %.100q: use letters, digits and _", name)
	}
	return nil
}
