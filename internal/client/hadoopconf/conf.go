// Package hadoopconf reads Hadoop's XML configuration files (core-site.xml,
// hdfs-site.xml) and Hadoop's way of writing paths. It opens no connection.
package hadoopconf

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// Conf is a loaded configuration. It is immutable, and the zero value is empty. It has
// none of Hadoop's built-in defaults: callers pass them to the getters.
//
// Values are trimmed and have their ${references} expanded. Errors name the file, the
// line and the key, and never the value, which may be a secret.
type Conf struct {
	properties map[string]property
}

type property struct {
	value string // not expanded
	place string // "file:line"; empty if it is not from a file
	final bool   // later definitions are ignored
}

// Of returns a Conf with the given values.
func Of(values map[string]string) Conf {
	c := Conf{properties: map[string]property{}}
	for key, value := range values {
		c.set(key, property{value: value})
	}
	return c
}

// renamed maps deprecated keys, which old clusters still set, to the current ones.
var renamed = map[string]string{
	"fs.default.name":             "fs.defaultFS",
	"dfs.block.size":              "dfs.blocksize",
	"dfs.federation.nameservices": "dfs.nameservices",
	"dfs.http.address":            "dfs.namenode.http-address",
	"dfs.https.address":           "dfs.namenode.https-address",
	"dfs.umaskmode":               "fs.permissions.umask-mode",
}

// set follows Hadoop: an empty value does not override, but can make a key final.
func (c Conf) set(key string, p property) {
	if current, ok := renamed[key]; ok {
		key = current
	}
	old := c.properties[key]
	switch {
	case old.final:
	case p.value != "":
		c.properties[key] = p
	case p.final:
		old.final = true
		c.properties[key] = old
	}
}

// Lookup returns the value of key and whether it is set.
func (c Conf) Lookup(key string) (string, bool) {
	value := c.properties[key].value
	return strings.TrimSpace(c.expand(value)), value != ""
}

// Get returns the value of key, or "" if it is not set.
func (c Conf) Get(key string) string {
	value, _ := c.Lookup(key)
	return value
}

// Keys returns the keys that start with prefix, sorted.
func (c Conf) Keys(prefix string) []string {
	var keys []string
	for key, p := range c.properties {
		if p.value != "" && strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Errorf returns an error about the value of key, with the file and line that set it.
func (c Conf) Errorf(key, format string, args ...any) error {
	if place := c.properties[key].place; place != "" {
		key = place + ": " + key
	}
	return fmt.Errorf("%s: %w", key, fmt.Errorf(format, args...))
}

// Warnings names the properties that have an invisible character, each with its place.
func (c Conf) Warnings() (warnings []string) {
	for _, key := range c.Keys("") {
		if at, name := textfile.Invisible(key + c.Get(key)); at >= 0 {
			warnings = append(warnings, fmt.Sprintf("%s: %q has the invisible character %s", c.properties[key].place, key, name))
		}
	}
	return warnings
}

// List returns the non-empty items of a comma-separated value.
func (c Conf) List(key string) []string {
	var items []string
	for _, item := range strings.FieldsFunc(c.Get(key), func(r rune) bool { return r == ',' || r == '\n' }) {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// Bool returns fallback unless the value is "true" or "false", as Hadoop does.
func (c Conf) Bool(key string, fallback bool) bool {
	switch strings.ToLower(c.Get(key)) {
	case "true":
		return true
	case "false":
		return false
	}
	return fallback
}

// Int returns a decimal or 0x-prefixed number, or fallback if key is not set.
func (c Conf) Int(key string, fallback int64) (int64, error) {
	text, base := strings.ToLower(c.Get(key)), 10
	if text == "" {
		return fallback, nil
	}
	if digits, ok := strings.CutPrefix(text, "0x"); ok {
		text, base = digits, 16
	}
	n, err := strconv.ParseInt(text, base, 64)
	if err != nil {
		return fallback, c.Errorf(key, "want a whole number")
	}
	return n, nil
}

var sizeUnits = map[string]int64{"": 1, "k": 1 << 10, "m": 1 << 20, "g": 1 << 30, "t": 1 << 40, "p": 1 << 50, "e": 1 << 60}

// Size returns a number of bytes such as 134217728 or 128m, or fallback if key is not set.
func (c Conf) Size(key string, fallback int64) (int64, error) {
	text := c.Get(key)
	if text == "" {
		return fallback, nil
	}
	n, ok := scaled(text, sizeUnits)
	if !ok {
		return fallback, c.Errorf(key, "want a number of bytes, such as 134217728 or 128m")
	}
	return n, nil
}

// Duration returns a time such as 30s, or fallback if key is not set. A number without
// a suffix counts in unit.
func (c Conf) Duration(key string, fallback, unit time.Duration) (time.Duration, error) {
	text := c.Get(key)
	if text == "" {
		return fallback, nil
	}
	n, ok := scaled(text, map[string]int64{
		"": int64(unit), "ns": 1, "us": int64(time.Microsecond), "ms": int64(time.Millisecond),
		"s": int64(time.Second), "m": int64(time.Minute), "h": int64(time.Hour), "d": int64(24 * time.Hour),
	})
	if !ok {
		return fallback, c.Errorf(key, "want a whole number with an optional unit (ms, s, m, h or d), such as 30s")
	}
	return time.Duration(n), nil
}

// scaled parses a non-negative number followed by one of units.
func scaled(text string, units map[string]int64) (int64, bool) {
	suffix := strings.TrimLeft(text, "0123456789")
	n, err := strconv.ParseInt(text[:len(text)-len(suffix)], 10, 64)
	unit := units[strings.ToLower(strings.TrimSpace(suffix))]
	if err != nil || unit <= 0 || n > math.MaxInt64/unit {
		return 0, false
	}
	return n * unit, true
}

// Dirs returns the directories that are searched for Hadoop's files, in the order of
// flume-ng's classpath: Flume's own configuration directory (-c), then Hadoop's.
func Dirs() []string {
	var dirs []string
	if dir := os.Getenv("FLUME_CONF_DIR"); dir != "" {
		dirs = append(dirs, dir)
	}
	if dir := os.Getenv("HADOOP_CONF_DIR"); dir != "" {
		return append(dirs, dir)
	}
	for _, name := range []string{"HADOOP_HOME", "HADOOP_PREFIX"} {
		if home := os.Getenv(name); home != "" {
			return append(dirs, filepath.Join(home, "etc", "hadoop"), filepath.Join(home, "conf"))
		}
	}
	return dirs
}

// Load reads core-site.xml and hdfs-site.xml from Dirs. Without them the Conf is empty.
func Load() (Conf, error) {
	return LoadFrom(Dirs(), "core-site.xml", "hdfs-site.xml")
}

// LoadFrom reads each named file from the first of dirs that has it. Later files
// override earlier ones, except for properties that are final.
func LoadFrom(dirs []string, names ...string) (Conf, error) {
	p := parser{conf: Conf{properties: map[string]property{}}}
	for _, name := range names {
		for _, dir := range dirs {
			path := filepath.Join(dir, name)
			if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
				continue
			}
			if err := p.parseFile(path); err != nil {
				return Conf{}, err
			}
			break
		}
	}
	return p.conf, nil
}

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
