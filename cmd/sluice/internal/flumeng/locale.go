package flumeng

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"strings"

	"github.com/sluicehq/sluice/internal/java/javalib"
	"github.com/sluicehq/sluice/topologies"
)

// nameEscape matches the escapes that Flume fills with words of the JVM's language.
var nameEscape = regexp.MustCompile(`(?:^|[^%])(?:%%)*(%[aAbBcp])`)

// applyLanguage sets the language of path escapes from the system properties.
func applyLanguage(properties map[string]string, notes io.Writer) {
	language := propertyLanguage(properties)
	if language == "" {
		return
	}
	names, err := javalib.LookupLocale(language, cmp.Or(properties["user.country.format"], properties["user.country"]))
	if err != nil {
		say(notes, "warning: -Duser.language is ignored: %v", err)
		return
	}
	javalib.SetDefaultLocale(names)
}

func propertyLanguage(properties map[string]string) string {
	return cmp.Or(properties["user.language.format"], properties["user.language"])
}

// WarnLocale names the sinks of t whose paths under Flume would be in the environment's
// language. sluice ignores that, so that paths do not depend on who starts it.
func WarnLocale(t *topologies.Topology, properties map[string]string, notes io.Writer) {
	locale := cmp.Or(os.Getenv("LC_ALL"), os.Getenv("LC_CTYPE"), os.Getenv("LANG"))
	language, _, hasCountry := strings.Cut(locale, "_") // C and POSIX have none
	if !hasCountry || language == "en" || propertyLanguage(properties) != "" {
		return
	}
	for _, a := range t.Agents {
		for _, c := range a.Sinks {
			if escape := firstNameEscape(&c); escape != "" {
				say(notes, "warning: the locale %s has no effect: %s of sink %s is written in English; for the same paths as Flume's, pass -Duser.language=%s", locale, escape, c.Name, language)
			}
		}
	}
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
