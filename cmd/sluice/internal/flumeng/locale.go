package flumeng

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// nameEscape matches the escapes that Flume fills with words of the JVM's language.
var nameEscape = regexp.MustCompile(`(?:^|[^%])(?:%%)*(%[aAbBcp])`)

// WarnLocale names the components of t whose output under Flume depends on the JVM's
// language or default character set, unless these are English and UTF-8 as in sluice.
func WarnLocale(t *topologies.Topology, properties map[string]string, notes io.Writer) {
	language, languageFrom := jvmLanguage(properties)
	encoding := properties["file.encoding"]
	utf8 := slices.Contains([]string{"", "UTF8", "UTF-8"}, strings.ToUpper(encoding))
	for _, a := range t.Agents {
		for _, c := range slices.Concat(a.Sources, a.Sinks) {
			if c.Kind == nil {
				continue
			}
			if escape := firstNameEscape(&c); escape != "" && language != "en" {
				say(notes, "warning: %s has no effect: %s of sink %s is written in English; for the same paths as Flume's, use numbers such as %%m and %%H", languageFrom, escape, c.Name)
			}
			if what := usesDefaultCharset(&c); what != "" && !utf8 {
				say(notes, "warning: -Dfile.encoding=%s has no effect: %s %s %s", encoding, c.Kind.Category, c.Name, what)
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
		if m := nameEscape.FindStringSubmatch(values[name].Text); m != nil && c.Kind.Category == kinds.Sink {
			return m[1]
		}
	}
	return ""
}

// usesDefaultCharset says what c does where Flume would use file.encoding, or "".
func usesDefaultCharset(c *topologies.Component) string {
	if c.Kind.Name == "syslogtcp" || c.Kind.Name == "syslogudp" {
		return "does not convert what it receives"
	}
	for name, value := range c.Settings.Values() {
		text := strings.ToLower(strings.TrimSpace(value.Text))
		switch {
		case strings.HasPrefix(name, "interceptors.") && strings.HasSuffix(name, ".type") &&
			(text == "regex_filter" || strings.Contains(text, ".regexfilteringinterceptor")):
			return "matches bodies as UTF-8 in its regex_filter"
		case strings.HasSuffix(name, "serializer") && (text == "header_and_text" || strings.Contains(text, ".headerandbodytext")):
			return "writes headers as UTF-8"
		}
	}
	return ""
}
