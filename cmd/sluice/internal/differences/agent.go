package differences

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/java/javalib"
	"github.com/sluicehq/sluice/topologies"
)

func ofConfiguration() []difference {
	return []difference{
		{
			when:   "a character outside ASCII in a file saved as UTF-8",
			flume:  "read it as ISO-8859-1 in 1.10 and 1.11, so that `ö` becomes `Ã¶`",
			sluice: "reads it as written",
			remedy: "a `\\u` escape means the same to both",
			at:     writtenOutsideASCII,
		},
		{
			when:   "a property of sluice or of a Flume fork that changes events or their place, such as `multiline`",
			flume:  "ignore it",
			sluice: "applies it",
			remedy: "remove the line",
			at:     extension,
		},
	}
}

func ofChannels() []difference {
	return []difference{
		{
			kinds:  "kafka",
			when:   "a record that is not a Flume event",
			flume:  "fail to read it",
			sluice: "makes it the body of one",
			at:     locator(hasSinks).unless(setting("parseAsFlumeEvent", isFalse)),
		},
		{
			kinds:  "kafka",
			when:   "new partitions, when the channel starts at `latest`",
			flume:  "skip their first records",
			sluice: "reads them from the start",
			at:     setting(offsetReset, "latest").and(hasSinks),
		},
		{
			kinds:  "PseudoTxnMemoryChannel",
			when:   "a batch that a sink fails to deliver",
			flume:  "lose it",
			sluice: "retries it",
			at:     always,
		},
	}
}

func ofGroups() []difference {
	return []difference{
		{
			kinds:    "failover",
			when:     "several sinks with no priority, or the same one",
			flume:    "rank them by a hash of their names",
			sluice:   "ranks them in the order of the list",
			restored: true,
			remedy:   "set `processor.priority.SINK`",
			at:       rankedByHash,
		},
		{
			when:     "all sinks fail",
			flume:    "wait 5 s",
			sluice:   "waits until the first backoff ends",
			restored: true,
		},
	}
}

// writtenOutsideASCII looks at the file, since a value does not tell how it was written.
func writtenOutsideASCII(c component) string {
	return c.first(func(name, text string) bool {
		value, _ := c.Value(name)
		return !isASCII(name+text) && c.files.hasUTF8(value.Key)
	})
}

// extension finds a property that Flume lacks, if it is set to do what Flume does not.
func extension(c component) string {
	for _, name := range []string{
		"multiline", "multiline.preset", "recursive", "inputCharset", "dropBOM", "format", "copyTruncate", "gzipFiles", "splitAtNul",
		"timeField", "batchFormat", "eventFormat", "documentId", "deadLetter.afterFailures",
	} {
		p, known := c.kind.Property(name)
		if known && c.Has(name) && strings.HasPrefix(p.Note, "sluice only") && !strings.EqualFold(c.String(name), p.DefaultFor(true)) {
			return name
		}
	}
	if c.String("deserializer.multiline.preset") != "" {
		return "deserializer.multiline.preset"
	}
	return setting(`deserializer\.(multiline|dropBOM)|serializer\.disableIncrement`, isTrue)(c)
}

func hasSinks(c component) string {
	drains := func(sink topologies.Component) bool { return slices.Contains(sink.Channels, c.name) }
	return only(slices.ContainsFunc(c.agent.Sinks, drains), "type")
}

func rankedByHash(c component) string {
	byPriority := func(a, b string) int { return strings.Compare(c.String("priority."+a), c.String("priority."+b)) }
	listed := slices.SortedStableFunc(slices.Values(c.sinks), byPriority)
	hashed := slices.SortedStableFunc(slices.Values(javalib.MapKeys(c.sinks)), byPriority)
	return only(!slices.Equal(listed, hashed), "type")
}
