package fileio

import (
	"github.com/sluicehq/sluice/actors/source/interceptor"
	"github.com/sluicehq/sluice/topologies"
)

// NamePattern compiles the Java regular expression of a property that selects file
// names. An error is recorded in settings.
func NamePattern(settings topologies.Settings, property string) interceptor.Matcher {
	m, err := interceptor.CompileJava(settings.String(property))
	if err != nil {
		settings.Fail(property, err.Error())
	}
	return m
}
