package config

import "cmp"

// aliases maps the former names of settings to their current ones. Both work in every place.
var aliases = map[string]string{"cluster-lines": "cluster-direct"}

// Canonical returns the current name of a setting that was renamed, and any other name unchanged.
func Canonical(name string) string { return cmp.Or(aliases[name], name) }

// lookup finds a setting in one place, whose keys are spelled by key, and returns the name that
// it has there. The current name wins over an alias unless its value is empty, because Compose
// passes unset variables as empty ones.
func lookup(place map[string]string, name string, key func(name string) string) (as, value string, ok bool) {
	value, ok = place[key(name)]
	for alias, current := range aliases {
		if old, set := place[key(alias)]; set && current == name && value == "" {
			return alias, old, true
		}
	}
	return name, value, ok
}

// verbatim spells the keys of flags and files.
func verbatim(name string) string { return name }
