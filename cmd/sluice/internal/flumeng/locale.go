package flumeng

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/topologies"
)

// nameEscape matches the escapes that Flume fills with words of the JVM's language.
var nameEscape = regexp.MustCompile(`(?:^|[^%])(?:%%)*(%[aAbBcp])`)

// WarnLocale names the sinks of t whose output under Flume depends on the JVM's
// language, unless that is English as in sluice.
func WarnLocale(t *topologies.Topology, properties map[string]string, notes io.Writer) {
	language, languageFrom := jvmLanguage(properties)
	for _, a := range t.Agents {
		for _, c := range a.Sinks {
			if escape := firstNameEscape(&c); escape != "" && language != "en" {
				say(notes, "warning: %s has no effect: %s of sink %s is written in English; for the same paths as Flume's, use numbers such as %%m and %%H", languageFrom, escape, c.Name)
			}
		}
	}
}

// jvmLanguage returns the language in which a JVM formats dates, and the setting that chose it.
func jvmLanguage(properties map[string]string) (language, from string) {
	for _, name := range []string{"user.language.format", "user.language"} {
		if language := properties[name]; language != "" {
			return strings.ToLower(language), "-D" + name + "=" + language
		}
	}
	for _, name := range []string{"LC_ALL", "LC_CTYPE", "LANG"} {
		if locale := os.Getenv(name); locale != "" {
			language, _, hasCountry := strings.Cut(locale, "_")
			if !hasCountry { // C, C.UTF-8, POSIX
				break
			}
			return cmp.Or(language, "en"), name + "=" + locale
		}
	}
	return "en", ""
}

func firstNameEscape(c *topologies.Component) string {
	values := c.Settings.Values()
	for _, name := range []string{"hdfs.path", "hdfs.filePrefix", "kafka.topic", "indexName"} {
		if m := nameEscape.FindStringSubmatch(values[name].Text); m != nil {
			return m[1]
		}
	}
	return ""
}
