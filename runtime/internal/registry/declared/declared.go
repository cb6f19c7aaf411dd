// Package declared checks and registers the schemas of a topology, in any registry.
package declared

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/topologies"
)

func definition(s *topologies.Schema) schema.Definition {
	d := schema.Definition{Type: strings.ToUpper(s.Type.Text), Text: s.Text.Text}
	for _, name := range slices.Sorted(maps.Keys(s.References)) {
		d.References = append(d.References, schema.Reference{Name: name, Subject: s.References[name].Text, Version: schema.Latest})
	}
	return d
}

func levelOf(s *topologies.Schema) string { return strings.ToUpper(s.Compatibility.Text) }

// Check parses the schemas without a registry. One that references an undeclared subject is left to Plan.
func Check(schemas []topologies.Schema) (faults []topologies.Fault) {
	earlier := map[string]schema.Version{}
	for i, s := range schemas {
		v := schema.Version{Subject: s.Subject, Definition: definition(&s)}
		imports, err := schema.Imports(v, func(subject string, _ int) (schema.Version, error) {
			if v, ok := earlier[subject]; ok {
				return v, nil
			}
			if slices.ContainsFunc(schemas[i:], func(s topologies.Schema) bool { return s.Subject == subject }) {
				return v, fmt.Errorf("declare %s before the schemas that reference it", subject)
			}
			return v, schema.ErrNoRegistry
		})
		if earlier[s.Subject] = v; err == nil {
			_, err = formats.ParseNew(v.Definition, imports)
		}
		if level := levelOf(&s); level != "" && !slices.Contains(schema.Levels, level) {
			err = fmt.Errorf("compatibility must be one of %s", strings.Join(schema.Levels, ", "))
		}
		if err != nil && !errors.Is(err, schema.ErrNoRegistry) {
			faults = append(faults, topologies.Fault{Code: "SL0165", Severity: topologies.Error, Pos: s.Pos, Message: fmt.Sprintf("schema %q: %v", s.Subject, err)})
		}
	}
	return faults
}

// session goes through the schemas of one topology in order.
type session struct {
	ctx    context.Context
	client *schema.Client
	// done has those so far. One that a plan would register has the version schema.Latest.
	done map[string]schema.Version
}

func (s session) fetch(subject string, version int) (schema.Version, error) {
	if v, ok := s.done[subject]; ok && version == schema.Latest {
		return v, nil
	}
	return s.client.Version(s.ctx, subject, version)
}

// each calls step with the references pinned: to the declared version, or else to the latest.
func (s session) each(schemas []topologies.Schema, step func(v schema.Version, level string) (schema.Version, error)) (err error) {
	for _, declared := range schemas {
		v := schema.Version{Subject: declared.Subject, Version: schema.Latest, Definition: definition(&declared)}
		for i := 0; i < len(v.References) && err == nil; i++ {
			var to schema.Version
			to, err = s.fetch(schema.Qualify(schema.ContextOf(v.Subject), v.References[i].Subject), schema.Latest)
			v.References[i].Version = to.Version
		}
		if err == nil {
			s.done[v.Subject], err = step(v, levelOf(&declared))
		}
		if err != nil {
			return fmt.Errorf("%s: schema %s: %w", declared.Pos, v.Subject, err)
		}
	}
	return nil
}

// Register sets the levels and registers what is new.
func Register(ctx context.Context, client *schema.Client, schemas []topologies.Schema) error {
	return session{ctx, client, map[string]schema.Version{}}.each(schemas, func(v schema.Version, level string) (schema.Version, error) {
		current, err := client.Level(ctx, v.Subject)
		if err == nil && level != "" && level != current {
			err = client.SetLevel(ctx, v.Subject, level)
		}
		if err != nil {
			return v, err
		}
		return client.Register(ctx, v.Subject, v.Definition)
	})
}

// Plan says by subject what Register would do. It compares the schemas itself, since the
// registry does not have the new levels and references yet.
func Plan(ctx context.Context, client *schema.Client, schemas []topologies.Schema) (map[string]topologies.Change, error) {
	s, changes := session{ctx, client, map[string]schema.Version{}}, map[string]topologies.Change{}
	return changes, s.each(schemas, func(v schema.Version, level string) (schema.Version, error) {
		current, err := client.Level(ctx, v.Subject)
		if err != nil {
			return v, err
		}
		c := topologies.Change{Category: topologies.SchemaCategory, Name: v.Subject, Action: topologies.Keep}
		if level = cmp.Or(level, current); level != current {
			c.Action, c.Why = topologies.Adjust, "compatibility becomes "+level
		}
		defer func() { changes[c.Name] = c }()
		if !slices.ContainsFunc(v.References, func(r schema.Reference) bool { return r.Version == schema.Latest }) {
			if known, err := client.Lookup(ctx, v.Subject, v.Definition); !errors.Is(err, schema.ErrNotFound) {
				return known, err
			}
		}
		earlier, err := s.versions(v.Subject, level)
		if err != nil {
			return v, err
		}
		if c.Action = topologies.Start; len(earlier) > 0 {
			c.Action, c.Why = topologies.Adjust, strings.TrimSuffix("a new version, "+c.Why, ", ")
		}
		return v, s.compare(v, level, earlier)
	})
}

// versions fetches those that level looks at.
func (s session) versions(subject, level string) (all []schema.Version, _ error) {
	numbers, err := s.client.Versions(s.ctx, subject)
	if err != nil && !errors.Is(err, schema.ErrNotFound) {
		return nil, err
	}
	if slices.Sort(numbers); !strings.HasSuffix(level, "_TRANSITIVE") {
		numbers = numbers[max(0, len(numbers)-1):]
	}
	for _, number := range numbers {
		v, err := s.client.Version(s.ctx, subject, number)
		if err != nil {
			return nil, err
		}
		all = append(all, v)
	}
	return all, nil
}

func (s session) parse(v schema.Version) (schema.Schema, error) {
	imports, err := schema.Imports(v, s.fetch)
	switch {
	case err != nil:
		return nil, err
	case v.Version == schema.Latest:
		return formats.ParseNew(v.Definition, imports)
	}
	return formats.Parse(v.Definition, imports)
}

func (s session) compare(v schema.Version, level string, earlier []schema.Version) error {
	next, err := s.parse(v)
	if err != nil {
		return err
	}
	problems, err := formats.Incompatibilities(level, v.Format(), next, earlier, s.parse)
	if len(problems) > 0 {
		return fmt.Errorf("it is not %s compatible: %s", level, strings.Join(problems, "; "))
	}
	return err
}
