package flumeng

import (
	"cmp"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/agentlog"
	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/internal/java/jaas"
	"github.com/sluicehq/sluice/internal/java/javalib"
	"github.com/sluicehq/sluice/topologies"
)

// systemProperties are those that Flume's JVM would have: from JAVA_TOOL_OPTIONS, the
// javaOpts of flume-env.sh, FLUME_JAVA_OPTS, the -D flags in defines, and _JAVA_OPTIONS.
// Later ones win.
func systemProperties(javaOpts string, defines []string) (map[string]string, error) {
	properties, err := cli.ParseProperties(slices.Concat(definesIn("JAVA_TOOL_OPTIONS"), definesOf(javaOpts), definesIn("FLUME_JAVA_OPTS")))
	if err != nil {
		return nil, err
	}
	for name, value := range jaas.FromEnvironment(os.Getenv) {
		if _, both := properties[name]; both && isKafkaClients(name) && slices.Contains(definesIn("KAFKA_OPTS"), name+"="+value) {
			delete(properties, name) // KAFKA_OPTS comes first for Kafka's clients; they read both variables themselves
		}
	}
	last, err := cli.ParseProperties(slices.Concat(defines, definesIn("_JAVA_OPTIONS")))
	maps.Copy(properties, last)
	return properties, err
}

func isKafkaClients(name string) bool {
	return name == jaas.FileProperty || strings.HasPrefix(name, "javax.net.ssl.")
}

// noteInherited names an option in an inherited JAVA_OPTS that the user may expect to apply.
// flume-ng drops that variable, which is often meant for another program.
func noteInherited(javaOpts string, properties map[string]string, notes io.Writer) {
	for _, pair := range definesOf(javaOpts) {
		name, _, _ := strings.Cut(pair, "=")
		if _, set := properties[name]; !set && (strings.HasPrefix(name, "flume.") || name == "user.timezone" || name == "user.home") {
			cli.SayRedacted(notes, "note: -D%s in the inherited JAVA_OPTS does not apply, as in flume-ng; pass it as a flag, or in flume-env.sh or FLUME_JAVA_OPTS", name)
			return
		}
	}
}

func definesIn(variable string) []string { return definesOf(os.Getenv(variable)) }

// definesOf returns the key=value of each -D in options. Like flume-ng, it splits at white
// space and knows no quotes.
func definesOf(options string) (pairs []string) {
	for option := range strings.FieldsSeq(options) {
		if pair, ok := strings.CutPrefix(option, "-D"); ok && pair != "" && pair[0] != '=' {
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

// Apply gives this process the system properties that hold for all of it, and writes to
// notes which have no effect. It sets time.Local, so it must run before other goroutines
// use the clock.
func Apply(properties map[string]string, notes io.Writer) error {
	if zone := defaultZone(properties["user.timezone"], os.Getenv("TZ"), notes); zone != nil {
		time.Local = zone
	}
	if charset, err := charsets.Lookup(properties["file.encoding"]); err != nil {
		cli.SayRedacted(notes, "warning: -Dfile.encoding is ignored: %v", err)
	} else {
		charsets.SetDefault(charset)
	}
	applyLanguage(properties, notes)
	noteIgnored(properties, notes)
	if user := properties["HADOOP_USER_NAME"]; user != "" && os.Getenv("HADOOP_USER_NAME") == "" { // Hadoop's order
		if err := os.Setenv("HADOOP_USER_NAME", user); err != nil {
			return err
		}
	}
	return cli.ExportKrb5Conf(properties)
}

// defaultZone returns the JVM's default time zone, or nil for the machine's.
func defaultZone(property, tz string, notes io.Writer) *time.Location {
	if property != "" {
		zone, err := javalib.LoadZone(property)
		if err == nil {
			return zone
		}
		cli.SayRedacted(notes, "warning: -Duser.timezone is ignored, as in Java: %v", err)
	}
	if tz == "" {
		return nil
	}
	zone, err := javalib.ZoneFromTZ(tz)
	if err != nil {
		cli.SayRedacted(notes, "warning: times are in UTC, as in Java, because of TZ: %v", err)
		return time.UTC
	}
	return zone
}

// LogLevel returns sluice's name for the level in -Dflume.root.logger=LEVEL,APPENDER, or "".
func LogLevel(properties map[string]string) string {
	level, _, _ := strings.Cut(properties["flume.root.logger"], ",")
	return map[string]string{
		"all": "debug", "trace": "debug", "debug": "debug", "info": "info", "warn": "warn", "error": "error", "fatal": "error", "off": "error",
	}[strings.ToLower(strings.TrimSpace(level))]
}

const (
	toStderr = "only sluice agent writes log files; this command logs to standard error"
	noProxy  = "S3, OAuth and configuration URIs go by HTTP_PROXY and HTTPS_PROXY; all else connects directly"
)

// ignored are the system properties that do something in Flume and nothing in sluice's own
// components, by the start of their names.
var ignored = []struct{ prefix, instead string }{
	{"flume.log.", toStderr},
	{"log4j.configuration", toStderr},
	{"log4j2.configuration", toStderr},
	{"org.apache.flume.log.", "see the configuration with sluice explain, and events with a logger sink"},
	{"com.sun.management.jmxremote", "sluice has no JMX; use -Dflume.monitoring.type=http, prometheus or ganglia"},
	{"flume.ssl.include.cipherSuites", "Go chooses the cipher suites"},
	{"flume.ssl.exclude.cipherSuites", "Go chooses the cipher suites"},
	{"http.proxyHost", noProxy},
	{"https.proxyHost", noProxy},
	{"socksProxyHost", noProxy},
	{"java.security.krb5.realm", "name a krb5.conf with -Djava.security.krb5.conf"},
	{"java.security.krb5.kdc", "name a krb5.conf with -Djava.security.krb5.conf"},
	{"zookeeper.ssl.", "sluice talks to ZooKeeper without TLS"},
	{"zookeeper.client.secure", "sluice talks to ZooKeeper without TLS"},
	{"lookups", "only ${env:…}, ${sys:…}, ${java:…} and ${date:…} are resolved"},
	{"user.dir", "relative paths start at the working directory"},
}

func noteIgnored(properties map[string]string, notes io.Writer) {
	names := slices.Sorted(maps.Keys(properties))
	_, writesFiles := notes.(*agentlog.Output)
	for _, p := range ignored {
		if writesFiles && p.instead == toStderr {
			continue
		}
		if i := slices.IndexFunc(names, func(name string) bool { return strings.HasPrefix(name, p.prefix) }); i >= 0 {
			cli.SayRedacted(notes, "note: -D%s has no effect on sluice's own components: %s", names[i], p.instead)
		}
	}
	_, appender, _ := strings.Cut(properties["flume.root.logger"], ",")
	if appender = strings.TrimSpace(appender); !writesFiles && !strings.EqualFold(cmp.Or(appender, "console"), "console") {
		cli.SayRedacted(notes, "note: %s in -Dflume.root.logger has no effect: %s", appender, toStderr)
	}
}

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
		cli.SayRedacted(notes, "warning: -Duser.language is ignored: %v", err)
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
				cli.SayRedacted(notes, "warning: the locale %s has no effect: %s of sink %s is written in English; for the same paths as Flume's, pass -Duser.language=%s", locale, escape, c.Name, language)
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
