// Package topicpattern reads the topic of a topic channel: a name, or with a leading ^ a regular expression.
package topicpattern

import (
	"regexp"
	"strings"
)

// Is reports whether topic is a pattern.
func Is(topic string) bool { return strings.HasPrefix(topic, "^") }

// Compile returns what tells the names that topic stands for. A pattern never matches the
// cluster's own topics: a channel would read its own commits without end.
func Compile(topic string) (matches func(name string) bool, err error) {
	if !Is(topic) {
		return func(name string) bool { return name == topic }, nil
	}
	re, err := regexp.Compile("^(?:" + topic + ")$")
	return func(name string) bool {
		return err == nil && !strings.HasPrefix(name, "_") && !strings.HasPrefix(name, "sluice.") && re.MatchString(name)
	}, err
}

// Match is Compile for one name. A bad pattern matches none.
func Match(topic, name string) bool {
	matches, _ := Compile(topic)
	return matches(name)
}
