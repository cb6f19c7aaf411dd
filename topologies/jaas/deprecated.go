// Package jaas keeps released names working; the code is in internal/java/jaas.
//
// Deprecated: this is a part of sluice's implementation, not meant for embedders. It gets no new names.
package jaas

import "github.com/sluicehq/sluice/internal/java/jaas"

type (
	Entry      = jaas.Entry
	File       = jaas.File
	Properties = jaas.Properties
)

const FileProperty = jaas.FileProperty

func Parse(text string) (Entry, error) { return jaas.Parse(text) }

func ParseFile(name, text string, system Properties) (File, error) {
	return jaas.ParseFile(name, text, system)
}

func FromEnvironment(getenv func(string) string) Properties { return jaas.FromEnvironment(getenv) }

func Load(system Properties) (File, error) { return jaas.Load(system) }
