package standin

import (
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/topologies"
)

// schemas returns the declared schemas in their order, except those that need production's registry.
func (r *rewriter) schemas() (*yaml.Node, error) {
	out := &yaml.Node{Kind: yaml.MappingNode}
	for _, s := range r.out.Original.Schemas {
		references, complete := map[string]string{}, true
		for name, subject := range s.References {
			references[name], complete = subject.Text, complete && slices.Contains(r.out.Subjects, subject.Text)
		}
		if !complete {
			r.out.Replacements = append(r.out.Replacements, Replacement{"schema " + s.Subject, s.Pos, "a reference to an undeclared subject", "not registered", true})
			continue
		}
		var entry yaml.Node
		if err := entry.Encode(object{s.Subject: struct {
			Values     map[string]string `yaml:",inline"`
			References map[string]string `yaml:",omitempty"`
		}{literal(map[string]string{"type": s.Type.Text, "schema": s.Text.Text}), literal(references)}}); err != nil {
			return nil, err
		}
		out.Content, r.out.Subjects = append(out.Content, entry.Content...), append(r.out.Subjects, s.Subject)
	}
	return out, nil
}

// topicConfigs turns schema validation off where no record could pass it.
func (r *rewriter) topicConfigs(t topologies.Topic) map[string]string {
	configs := map[string]string{}
	for name, v := range t.Configs {
		configs[name] = v.Text
	}
	possible := func(rule schema.Rule, suffix string) bool {
		return !rule.On || rule.ByRecord && len(r.out.Subjects) > 0 || slices.Contains(r.out.Subjects, t.Name+suffix)
	}
	if rules := schema.ParseRules(configs); !possible(rules.Key, "-key") || !possible(rules.Value, "-value") {
		maps.DeleteFunc(configs, func(name, _ string) bool {
			return strings.Contains(name, "schema.") && strings.HasSuffix(name, ".validation")
		})
		r.out.Replacements = append(r.out.Replacements, Replacement{"topic " + t.Name, t.Pos, "schema validation", "none, since its subjects are not declared", true})
	}
	return configs
}
