package differences

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/charsets"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const offsetReset = "kafka.consumer.auto.offset.reset"

func ofAllSources() []difference {
	return []difference{
		{
			when:   "one of several required channels is full",
			flume:  "repeat the batch in the others at each retry",
			sluice: "puts the batch into all of them or none",
			at:     severalRequired,
		},
		{
			kinds:  "kafka stress",
			when:   "`search_replace` when a full channel makes the source retry",
			flume:  "replace again in the changed body",
			sluice: "replaces once",
			at:     part(kinds.Interceptor, "search_replace"),
		},
		{
			when:     "`search_replace` masks text that `regex_extractor` has copied to a header",
			flume:    "leave the header in clear",
			sluice:   "masks it too, unless it routes the event",
			restored: true,
			at:       replacesAfterExtracting,
		},
		{
			when:     "a group of `regex_extractor` that takes no part in the match",
			flume:    "set a header without a value",
			sluice:   "sets no header",
			restored: true,
			at:       setting(`interceptors\.[^.]+\.regex`, `\)[?*]|\)\{0|(^|[^\\])\|`).and(part(kinds.Interceptor, "regex_extractor")),
		},
		{
			when:     "a time that `regex_extractor` cannot parse",
			flume:    "fail the batch at every retry",
			sluice:   "sets no header",
			restored: true,
			at:       setting(`interceptors\.[^.]+\.serializers\.[^.]+\.type`, "(?i)millis").and(part(kinds.Interceptor, "regex_extractor")),
		},
		{
			when:     "a date pattern without a year, with a zone's name or a final `'Z'`, or with `hh` but no `a`",
			flume:    "take a fixed year, `CST` for Chicago, `'Z'` for local time, and noon for midnight",
			sluice:   "reads it as `parse` does",
			restored: true,
			at:       setting(`(interceptors\.[^.]+\.serializers\.[^.]+\.pattern|format\.dateFormat)`, `^[^yYx]+$|z|'Z'$|^[^a]*h[^a]*$`),
		},
		{
			when:   "a pattern with look-around, back references or possessive quantifiers takes over a second",
			flume:  "go on matching",
			sluice: "makes a dead letter",
			at:     setting(`interceptors\.[^.]+\.(regex|searchPattern)`, `\(\?(<?[=!]|>)|\\[1-9k]|[*+?}]\+`),
		},
		{
			when:   "a character that only a superset of GB2312, Shift_JIS or EUC-KR has",
			flume:  "take it for invalid",
			sluice: "decodes it",
			at:     widenedCharset,
		},
		{
			kinds:    "exec",
			when:     "bytes that are invalid in `charset`",
			flume:    "replace them",
			sluice:   "keeps them",
			restored: true,
			at:       without(setting("charset", isLatin1)),
		},
		{
			kinds:  "exec",
			when:   "output while the channel is full",
			flume:  "lose it",
			sluice: "makes the command wait",
			at:     always,
		},
		{
			kinds:  "exec taildir",
			when:   "a line over 64 MiB",
			flume:  "keep it whole, if its heap allows",
			sluice: "splits it",
			at:     always,
		},
		{
			kinds:    "seq",
			when:     "a restart",
			flume:    "begin at 0",
			sluice:   "resumes the sequence",
			restored: true,
			at:       always,
		},
		{
			kinds:  "kafka",
			when:   "new partitions or topics, when the source starts at `latest`",
			flume:  "skip their first records",
			sluice: "reads them from the start",
			at:     without(setting(offsetReset, "earliest|none")),
		},
		{
			kinds:  "sql",
			when:   "`incremental.column.name`",
			flume:  "ignore it, from version 1.3 of the plugin on",
			sluice: "follows that column",
			remedy: "remove the line",
			at:     setting("incremental.column.name", ""),
		},
	}
}

func ofFileSources() []difference {
	return []difference{
		{
			kinds:    "taildir",
			when:     "a file is renamed, and still matches",
			flume:    "send it again from its start",
			sluice:   "goes on where it was",
			restored: true,
			at:       severalNames,
		},
		{
			kinds:  "taildir",
			when:   "a file is rotated out of the pattern before a restart",
			flume:  "lose its unread lines",
			sluice: "finishes it",
			at:     always,
		},
		{
			kinds:  "taildir",
			when:   "a truncated file has grown past the position again",
			flume:  "skip its first lines",
			sluice: "reads it from its start",
			at:     always,
		},
		{
			kinds:  "taildir",
			when:   "`*` or `?` in a directory",
			flume:  "take it literally",
			sluice: "takes it as a wildcard",
			at:     setting(`filegroups\..+`, `[*?].*/`),
		},
		{
			kinds:    "spooldir",
			when:     "a changed or unreadable file, or a reused name",
			flume:    "stop the source",
			sluice:   "moves the file to `trackerDir/aside`",
			restored: true,
			at:       always,
		},
		{
			kinds:    "spooldir",
			when:     "a completed file grows",
			flume:    "ignore that",
			sluice:   "reads the new part",
			restored: true,
			at:       always,
		},
		{
			kinds:    "spooldir",
			when:     "a line of exactly `maxLineLength`",
			flume:    "add an empty event",
			sluice:   "makes one event",
			restored: true,
			at:       part(kinds.Deserializer, "line"),
		},
	}
}

func ofNetworkSources() []difference {
	const syslog = "syslogtcp syslogudp multiport_syslogtcp"
	return []difference{
		{
			kinds:    "http",
			when:     "JSON sent as `text/plain` without a charset",
			flume:    "read it as ISO-8859-1",
			sluice:   "reads it as UTF-8",
			restored: true,
			at:       part(kinds.Handler, "json"),
		},
		{
			kinds:    "http",
			when:     "JSON in another character set",
			flume:    "keep UTF-16 and UTF-32, and refuse the others",
			sluice:   "converts bodies to UTF-8",
			restored: true,
			at:       part(kinds.Handler, "json"),
		},
		{
			kinds:  "http",
			when:   "a JSON header whose value is `null`",
			flume:  "set a header without a value",
			sluice: "sets no header",
			at:     part(kinds.Handler, "json"),
		},
		{
			kinds:  "http",
			when:   "a request with `Content-Encoding`",
			flume:  "take the body as it is",
			sluice: "decompresses gzip and deflate, and refuses others",
			at:     always,
		},
		{
			kinds:  "http",
			when:   "a request over 32 MiB",
			flume:  "accept it, if its heap allows",
			sluice: "refuses it",
			remedy: "raise `maxRequestBytes`",
			at:     without(setting("maxRequestBytes", "")),
		},
		{
			kinds:  "avro thrift",
			when:   "a call over 65 MiB",
			flume:  "accept it, if its heap allows",
			sluice: "disconnects the client",
			remedy: "lower the sender's batch size",
			at:     always,
		},
		{
			kinds:  "netcat",
			when:   "bytes that are invalid in `encoding`",
			flume:  "close the connection, and lose the lines that it has not answered",
			sluice: "delivers every line",
			at:     without(setting("encoding", isLatin1)),
		},
		{
			kinds:    "netcatudp",
			when:     "no `remoteAddressHeader`",
			flume:    "put the sender's address into a header without a name, written as `null`",
			sluice:   "sets no header",
			restored: true,
			remedy:   "set `remoteAddressHeader = null`",
			at:       without(setting("remoteAddressHeader", "")),
		},
		{
			kinds:  "netcatudp syslogudp",
			when:   "a datagram over 2,048 bytes",
			flume:  "cut it there",
			sluice: "reads all of it",
			at:     always,
		},
		{
			kinds:    syslog + " netcatudp",
			when:     "messages while the channel is full",
			flume:    "drop them",
			sluice:   "stops reading, and counts what UDP loses",
			restored: true,
			at:       always,
		},
		{
			kinds:    syslog,
			when:     "CR before the newline",
			flume:    "keep it in the body",
			sluice:   "removes it",
			restored: true,
			at:       always,
		},
		{
			kinds:    "syslogtcp syslogudp",
			when:     "a time with a fraction",
			flume:    "ignore its offset, and take the digits for milliseconds",
			sluice:   "reads it as written",
			restored: true,
			at:       always,
		},
		{
			kinds:  "syslogtcp syslogudp",
			when:   "an invalid message",
			flume:  "give it the `priority` and `version` of the one before",
			sluice: "sets neither header",
			at:     always,
		},
		{
			kinds:  "syslogtcp syslogudp",
			when:   "a message that ends in CR",
			flume:  "leave its time and host in the body",
			sluice: "makes headers of them, as for any message",
			at:     always,
		},
		{
			kinds:    "syslogtcp multiport_syslogtcp",
			when:     "octet counting",
			flume:    "take the count for text",
			sluice:   "splits messages by it",
			restored: true,
			at:       always,
		},
		{
			kinds:    "syslogtcp multiport_syslogtcp",
			when:     "a last line without a newline",
			flume:    "lose it",
			sluice:   "makes an event of it",
			restored: true,
			at:       always,
		},
		{
			kinds:    "multiport_syslogtcp",
			when:     "a time such as `Jan 2 10:00:00`",
			flume:    "read it as UTC, and in 1999 or 2001 if it is over a month away",
			sluice:   "reads it as local time, in the likely year",
			restored: true,
			at:       always,
		},
		{
			kinds:    "multiport_syslogtcp",
			when:     "an ISO time without a zone",
			flume:    "mark the message as invalid",
			sluice:   "reads it as local time",
			restored: true,
			at:       always,
		},
		{
			kinds:    "multiport_syslogtcp",
			when:     "the host `-`",
			flume:    "set the header `host` to it",
			sluice:   "sets no header",
			restored: true,
			at:       always,
		},
		{
			kinds:    "multiport_syslogtcp",
			when:     "a port with another character set",
			flume:    "keep it in bodies",
			sluice:   "converts bodies to UTF-8",
			restored: true,
			at:       otherPortCharset,
		},
		{
			kinds:  "multiport_syslogtcp",
			when:   "a port in use",
			flume:  "give it up",
			sluice: "retries it",
		},
	}
}

func severalRequired(c component) string {
	optional := c.List("selector.optional")
	required := slices.DeleteFunc(slices.Clone(c.channels), func(name string) bool { return slices.Contains(optional, name) })
	return only(len(required) > 1, "channels")
}

// severalNames finds a file group that a file can match under two names. A bare dot counts as literal.
func severalNames(c component) (property string) {
	pattern := regexp.MustCompile(`[*+?|{]|\[[^.]|\\[dwsDWS]`)
	for _, group := range c.List("filegroups") {
		name := "filegroups." + group
		property = cmp.Or(property, only(pattern.MatchString(path.Base(c.String(name))), name))
	}
	return property
}

// charsetOf returns the canonical name of the character set that a property names, or "".
func charsetOf(name, value string) string {
	if name != "encoding" && !strings.Contains(strings.ToLower(name), "charset") {
		return ""
	}
	charset, err := charsets.Lookup(value)
	if err != nil {
		return ""
	}
	return charset.Name()
}

func widenedCharset(c component) string {
	return c.first(func(name, value string) bool {
		return slices.Contains([]string{"GB2312", "Shift_JIS", "EUC-KR"}, charsetOf(name, value))
	})
}

func otherPortCharset(c component) string {
	return c.first(func(name, value string) bool {
		return strings.HasPrefix(name, "charset.") && charsetOf(name, value) != "UTF-8"
	})
}

// groupReference matches $1 and ${name} in a replacement.
var groupReference = regexp.MustCompile(`\$(\d+|\{\w+\})`)

// replacesAfterExtracting finds a search_replace that writes text of its own after a regex_extractor.
func replacesAfterExtracting(c component) string {
	extracted := false
	for _, p := range c.parts() {
		extracted = extracted || p.Kind.Name == "regex_extractor"
		own := groupReference.ReplaceAllString(p.Values["replaceString"].Text, "")
		if extracted && p.Kind.Name == "search_replace" && strings.TrimSpace(own) != "" {
			return p.Name
		}
	}
	return ""
}
