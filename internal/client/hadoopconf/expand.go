package hadoopconf

import (
	"os"
	"os/user"
	"regexp"
	"strings"
)

const (
	maxSubstitutions = 20 // in one value, as in Hadoop
	maxExpandedBytes = 1 << 20
)

// reference matches an innermost ${name}.
var reference = regexp.MustCompile(`\$\{([^}$ ]+)\}`)

// expand replaces references from left to right. As in Hadoop, it stops at the first
// one that is undefined and leaves the rest as written. It also stops at its limits,
// which ends a cycle.
func (c Conf) expand(value string) string {
	for range maxSubstitutions {
		m := reference.FindStringSubmatchIndex(value)
		if m == nil {
			break
		}
		replacement, ok := c.variable(value[m[2]:m[3]])
		if !ok || len(value)+len(replacement) > maxExpandedBytes {
			break
		}
		value = value[:m[0]] + replacement + value[m[1]:]
	}
	return value
}

func (c Conf) variable(name string) (string, bool) {
	if name, ok := strings.CutPrefix(name, "env."); ok {
		return environment(name)
	}
	switch name { // Java's system properties
	case "user.name":
		return systemUser(), true
	case "user.home":
		home, err := os.UserHomeDir()
		return home, err == nil
	case "java.io.tmpdir":
		return os.TempDir(), true
	}
	value := c.properties[name].value
	return value, value != ""
}

// environment resolves NAME, NAME-default (if unset) and NAME:-default (if unset or empty).
func environment(spec string) (string, bool) {
	name, fallback, hasFallback := strings.Cut(spec, "-")
	name, alsoEmpty := strings.CutSuffix(name, ":")
	value, ok := os.LookupEnv(name)
	if hasFallback && (!ok || alsoEmpty && value == "") {
		return fallback, true
	}
	return value, ok
}

// User is the name that simple authentication presents: HADOOP_USER_NAME, or else
// the user that the process runs as.
func User() string {
	if name := os.Getenv("HADOOP_USER_NAME"); name != "" {
		return name
	}
	return systemUser()
}

func systemUser() string {
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return "sluice" // a container whose uid has no name
}
