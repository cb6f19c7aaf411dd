package differences

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/client/hadoopconf"
	"github.com/sluicehq/sluice/internal/java/javalib"
)

func ofPaths() []difference {
	headerTime := locator(timeEscapes).unless(setting("hdfs.useLocalTimeStamp", isTrue))
	return []difference{
		{
			kinds:  "hdfs",
			when:   "a folder `..` or a control character in a header, or over 32 slashes, 512 bytes, or 255 in a name",
			flume:  "use the value as it is, even outside the path, or block the sink",
			sluice: "writes `_` for them, or cuts the value",
			at:     headerInName(`(^|/)\.(\.|sluice)(/|$)|\pC|(/[^/]*){33}|.{513}|[^/]{256}`),
		},
		{
			kinds:  "hdfs",
			when:   "`hdfs.path` begins with a header that holds an absolute path or a URL",
			flume:  "write there",
			sluice: "takes it for a relative path",
			remedy: "begin `hdfs.path` with the part that is fixed",
			at:     absoluteHeader,
		},
		{
			kinds:  "hdfs",
			when:   "a slash in a header, with `pathHeaderAllowSlash = false` or " + flatPathStore,
			flume:  "make folders",
			sluice: "writes `_`",
			remedy: "set `pathHeaderAllowSlash = true`",
			at:     headerInName("/").and(isFlat),
		},
		{
			kinds:    "hdfs",
			when:     "a header in a folder `NAME=VALUE` is empty, or has a slash or a character such as `:`, `=` or `%`",
			flume:    "write it as it is",
			sluice:   "writes `__HIVE_DEFAULT_PARTITION__`, or escapes it as Hive does",
			restored: true,
			at:       hivePartition,
		},
		{
			kinds:  "hdfs",
			when:   "a colon in a name in HDFS",
			flume:  "block the sink",
			sluice: "writes `_`",
			at:     colonInHDFS,
		},
		{
			kinds:    "hdfs",
			when:     "`%{body.FIELD}` without such a header",
			flume:    "write nothing for it",
			sluice:   "takes the field from the body",
			restored: true,
			at:       setting(nameProperties, `%\{body\.`),
		},
		{
			kinds:  "hdfs",
			when:   "`hdfs.inUsePrefix`, when a header in `hdfs.filePrefix` has slashes",
			flume:  "put it before the first folder",
			sluice: "puts it before the file's name",
			at:     setting("hdfs.inUsePrefix", "").and(headerIn("hdfs.filePrefix", "/")),
		},
		{
			kinds:    "hdfs",
			when:     "an event without a `timestamp` header",
			flume:    "block the sink",
			sluice:   "files it by its time of arrival",
			restored: true,
			at:       headerTime.and(mayLackTimestamp),
		},
		{
			kinds:    "hdfs",
			when:     "a `timestamp` header that is not in milliseconds",
			flume:    "file it under a wrong day, such as in 1970, or block the sink",
			sluice:   "recognizes seconds, finer units and ISO 8601",
			restored: true,
			at:       headerTime.and(oddTimestamp),
		},
		{
			kinds:    "hdfs",
			when:     "`%%` for an event without a `timestamp`",
			flume:    "block the sink",
			sluice:   "writes `%`",
			restored: true,
			at:       setting(nameProperties, "%%").and(mayLackTimestamp).unless(setting("hdfs.useLocalTimeStamp", isTrue)),
		},
		{
			kinds:        "hdfs",
			when:         "a time zone that Java does not know, such as `UTC+8` or `+08:00`",
			flume:        "use GMT",
			sluice:       "uses that zone",
			newSinksOnly: true,
			restored:     true,
			remedy:       "`GMT` and `GMT+8` mean the same to both",
			at:           setting("hdfs.timeZone", `^(UTC)?[+-].*[1-9]|^Local( Time)?$`).and(timeEscapes),
		},
		{
			kinds:    "hdfs",
			when:     "rounding when daylight saving time ends",
			flume:    "sometimes round up",
			sluice:   "always rounds down",
			restored: true,
			at:       setting("hdfs.round", isTrue).and(setting(nameProperties, "%[sz]")).and(daylightSaving),
		},
		{
			kinds:  "hdfs",
			when:   "a folder after the first escape is a symbolic link out of the path",
			flume:  "follow it",
			sluice: "does not write there",
			remedy: "use `mount --bind`",
			at:     setting("hdfs.path", "%").and(isLocal),
		},
		{
			kinds:  "hdfs",
			when:   "the file system refuses a folder that a header names",
			flume:  "block the sink",
			sluice: "makes dead letters of its events",
			at:     headerIn("hdfs.path", anyText),
		},
	}
}

// nameProperties are those that may hold escapes.
const nameProperties = "hdfs.path|hdfs.filePrefix"

var (
	headerEscape   = regexp.MustCompile(`%\{([\w.-]+)\}`)
	timeEscape     = regexp.MustCompile(`%[aAbBcdeDHIjklmnMpsStyYz]`)
	partitionValue = regexp.MustCompile(`=[^/]*`)
	hiveEscaped    = regexp.MustCompile(`^$|["#%'*/:=?\\{\[\]^\pC]|.{201}`)
	absolutePath   = regexp.MustCompile(`^(\w+:)?/`)
	notMillis      = regexp.MustCompile(`\D|^.{1,12}$|.{14}`)
)

// mayInsert reports whether a header that the text names can have a value that matches.
func (c component) mayInsert(text string, value *regexp.Regexp) bool {
	return slices.ContainsFunc(headerEscape.FindAllStringSubmatch(text, -1), func(escape []string) bool {
		return c.header(escape[1]).mayMatch(value)
	})
}

func headerIn(property, value string) locator {
	pattern := regexp.MustCompile(value)
	return func(c component) string { return only(c.mayInsert(c.String(property), pattern), property) }
}

func headerInName(value string) locator {
	return headerIn("hdfs.path", value).or(headerIn("hdfs.filePrefix", value))
}

func absoluteHeader(c component) string {
	path := c.String("hdfs.path")
	first := headerEscape.FindString(path)
	return only(strings.HasPrefix(path, first) && c.mayInsert(first, absolutePath), "hdfs.path")
}

func hivePartition(c component) string {
	partitions := strings.Join(partitionValue.FindAllString(c.String("hdfs.path"), -1), "")
	return only(c.mayInsert(partitions, hiveEscaped), "hdfs.path")
}

func isFlat(c component) string {
	const property = "pathHeaderAllowSlash"
	if c.Has(property) {
		return only(!c.Bool(property), property)
	}
	return only(c.identity.FlatPaths(), property)
}

func timeEscapes(c component) string {
	for property := range strings.SplitSeq(nameProperties, "|") {
		if timeEscape.MatchString(strings.ReplaceAll(c.String(property), "%%", "")) {
			return property
		}
	}
	return ""
}

func mayLackTimestamp(c component) string { return only(c.header("timestamp").mayBeAbsent(), "type") }

func oddTimestamp(c component) string { return only(c.header("timestamp").mayMatch(notMillis), "type") }

// daylightSaving also holds without a zone, since the agent may run on another machine.
func daylightSaving(c component) string {
	if !c.Has("hdfs.timeZone") {
		return "type"
	}
	zone, err := javalib.LoadZone(c.String("hdfs.timeZone"))
	if err != nil {
		return ""
	}
	_, nextChange := time.Now().In(zone).ZoneBounds()
	return only(!nextChange.IsZero(), "hdfs.timeZone")
}

// scheme is that of hdfs.path, by this machine's Hadoop configuration if it names none.
func (c component) scheme() string {
	path, err := hadoopconf.ParsePath(c.String("hdfs.path"))
	if err != nil || path.Scheme != "" {
		return path.Scheme
	}
	if conf, err := hadoopconf.Load(); err == nil {
		path, _ = conf.Qualify(path, "") // the sink's own check reports errors
	}
	return path.Scheme
}

func isLocal(c component) string { return only(c.scheme() == "file", "hdfs.path") }

func colonInHDFS(c component) string {
	colon := headerInName(":").or(setting(nameProperties, "%c|%[^[].*:")).or(setting("hdfs.file(Prefix|Suffix)", ":"))
	return only(strings.HasSuffix(c.scheme(), "hdfs"), colon(c))
}
