package controller

import (
	"context"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/topologies/configs"
)

// guarded reports whether these are the configs of a schema registry's topic.
func guarded(settings map[string]string) bool {
	return strings.EqualFold(settings[configs.RegistryGuard], "true")
}

func errGuarded(topic string) error {
	return refuse(kerr.PolicyViolation, "topic %s holds the schema registry, without which records cannot be read; to do this anyway, first set its config %s=false", topic, configs.RegistryGuard)
}

// checkGuard refuses configs under which retention would delete schemas.
func checkGuard(topic string, old, next map[string]string) error {
	lifted := strings.EqualFold(next[configs.RegistryGuard], "false")
	if guarded(old) && !lifted && (!guarded(next) || next["cleanup.policy"] != "compact") {
		return errGuarded(topic)
	}
	return nil
}

// turnsOnSchemas reports whether a config asks for a check that older nodes do not make.
func turnsOnSchemas(name string, value *string) bool {
	return value != nil && strings.EqualFold(strings.TrimSpace(*value), "true") && configs.IsOfSchemas(name)
}

func (t NewTopic) usesSchemas() bool {
	for name, value := range t.Configs {
		if turnsOnSchemas(name, value) {
			return true
		}
	}
	return false
}

func (a Alteration) usesSchemas() bool {
	return slices.ContainsFunc(a.Ops, func(op ConfigOp) bool { return turnsOnSchemas(op.Name, op.Value) })
}

func enableSchemas[T interface{ usesSchemas() bool }](ctx context.Context, r Ref, validateOnly bool, items []T) error {
	if validateOnly || !slices.ContainsFunc(items, T.usesSchemas) {
		return nil
	}
	return r.Enable(ctx, FeatureSchemas)
}
