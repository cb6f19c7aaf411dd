package log4j

import (
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/java/javalib"
)

// maxValueBytes ends the expansion of variables that contain each other.
const maxValueBytes = 4096

// These stand for "${" and "}" around a variable without a value, so that the expansion goes on past it.
const hiddenOpen, hiddenClose = "\x00", "\x01"

var (
	innermostVariable = regexp.MustCompile(`\$+\{([^{}]*)\}`)
	unhide            = strings.NewReplacer(hiddenOpen, "${", hiddenClose, "}")
)

// variables resolves ${…} in one configuration.
type variables struct {
	own, system map[string]string
	// version1 puts system properties first, and makes a variable without a value empty.
	version1 bool
	// location is the absolute path of the configuration.
	location string
	// used are the system properties that have been resolved.
	used map[string]bool
}

// expand replaces the variables in text. Log4j 2 leaves one without a value as it is.
func (d *document) expand(text string) string {
	for range maxDepth {
		at := innermostVariable.FindStringSubmatchIndex(text)
		if at == nil || len(text) > maxValueBytes {
			break
		}
		text = text[:at[0]] + d.resolve(text[at[2]:at[3]]) + text[at[1]:]
	}
	return strings.TrimSpace(unhide.Replace(text))
}

func (d *document) resolve(variable string) string {
	reference, fallback, hasFallback := strings.Cut(variable, ":-")
	if value, found := d.lookup(reference); found {
		return value
	}
	if hasFallback {
		return fallback
	}
	d.skip("${%.80s}, which has no value", unhide.Replace(variable))
	if d.version1 {
		return ""
	}
	return hiddenOpen + variable + hiddenClose
}

func (v variables) lookup(reference string) (string, bool) {
	prefix, name, prefixed := strings.Cut(reference, ":")
	if !prefixed {
		name = reference
	} else if value, ok := v.lookupIn(prefix, name); ok {
		return value, true
	}
	own, isOwn := v.own[name]
	if value, ok := v.system[name]; ok && (v.version1 || prefix == "sys" || !isOwn) {
		v.used[name] = true
		return value, true
	}
	if isOwn && !strings.Contains(own, "${"+reference+":-") {
		return strings.TrimSpace(own), true
	}
	value := builtIn(name)
	return value, value != ""
}

// lookupIn has log4j 2's lookups, other than that of system properties.
func (v variables) lookupIn(prefix, name string) (string, bool) {
	switch {
	case prefix == "env":
		return os.LookupEnv(name)
	case prefix == "date":
		if format, err := eventtime.ParseDateFormat(name, eventtime.SimpleDate, time.Local); err == nil {
			return string(format.Append(nil, time.Now())), true
		}
	case prefix == "lower":
		return strings.ToLower(name), true
	case prefix == "upper":
		return strings.ToUpper(name), true
	case prefix == "log4j" && name == "configLocation":
		return v.location, true
	case prefix == "log4j" && name == "configParentLocation":
		return filepath.Dir(v.location), true
	}
	return "", false
}

// builtIn returns what the JVM and log4j define themselves, or "".
func builtIn(name string) (value string) {
	if value, ok := javalib.BuiltInProperty(name); ok {
		return value
	}
	switch name {
	case "user.home": // cron and service managers need not set $HOME
		if account, err := user.Current(); err == nil {
			value = account.HomeDir
		}
	case "user.name": // a container's user may have no account
		value = os.Getenv("USER")
	case "hostName":
		value, _ = os.Hostname()
	}
	return value
}
